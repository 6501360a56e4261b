using System.Net;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.RunningConsole;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class ConsoleApiTests(OneMember member)
{
    [Fact]
    public async Task History_CrossesDeletionsOnRequest_AndEndsAtACompaction()
    {
        await using var own = new OneMember();
        await own.InitializeAsync();
        await RunAsync(own, "put k a", "put k b", "put other x", "del k", "put k c", "del k", "put other y");
        await using var console = await StartAsync(own.Endpoint, "--write");

        (await HistoryAsync("", search: "false")).Should().Be("absent");
        (await HistoryAsync("6", search: "false")).Should().Be("6=c absent");
        (await HistoryAsync("", search: "true")).Should().Be("7=deleted 6=c 5=deleted 3=b 2=a start");
        await console.CallAsync("compact", new { revision = "4" });
        (await HistoryAsync("", search: "true")).Should().Be("7=deleted 6=c 5=deleted 3=b compacted");
        var oldest = (await console.CallAsync("history", new { key = Base64("k"), revision = "4" }))["versions"]![0]!;
        Bytes(
                (await console.CallAsync("value", new { key = Base64("k"), revision = (string?)oldest["readAt"] }))[
                    "value"
                ]
            )
            .Should()
            .Be("b");
        (await console.CallAsync("value", new { key = Base64("k"), revision = "2" }, HttpStatusCode.BadGateway))[
            "error"
        ]!
            .ToString()
            .Should()
            .Contain("compacted");

        async Task<string> HistoryAsync(string revision, string search)
        {
            var page = await console.CallAsync(
                "history",
                new
                {
                    key = Base64("k"),
                    revision,
                    search,
                }
            );
            return string.Concat(
                    page["versions"]!
                        .AsArray()
                        .Select(version =>
                            $"{version!["revision"]}={(version["value"] is { } value ? Bytes(value["start"]) : "deleted")} "
                        )
                ) + page["end"];
        }
    }

    [Fact]
    public async Task History_OfManyVersions_ComesInPages()
    {
        using var client = new KvClient(member.Endpoint);
        await Task.WhenAll(
            Enumerable.Range(0, KeyHistory.VersionsMax + 2).Select(_ => client.Kv.PutAsync("console-history", ""))
        );
        await using var console = await StartAsync(member.Endpoint);
        var first = await console.CallAsync("history", new { key = Base64("console-history") });
        var second = await console.CallAsync(
            "history",
            new { key = Base64("console-history"), revision = (string?)first["next"] }
        );
        (first["versions"]!.AsArray().Count, (string?)first["end"]).Should().Be((KeyHistory.VersionsMax, "more"));
        second["versions"]!.AsArray().Select(version => (string?)version!["version"]).Should().Equal("2", "1");
    }

    [Fact]
    public async Task RestrictedUser_SeesItsKeysAndItself()
    {
        await using var own = new OneMember();
        await own.InitializeAsync();
        await RunAsync(
            own,
            "put /a/1 x",
            "put /a/2 x",
            "put /b/1 x",
            "put /b/2 x",
            "put /c/1 x",
            "user add root --no-password",
            "user grant-role root root",
            "user add ann:secret",
            "role add r",
            "role grant-permission r read /a/ --prefix",
            "role grant-permission r read /b/2",
            "role grant-permission r write /c/ --prefix",
            "user grant-role ann r",
            "auth enable"
        );
        await using var console = await StartAsync(own.Endpoint, "--user=ann:secret", "--edit");

        var tree = await console.CallAsync("tree", new { prefix = Base64("/"), delimiter = Base64("/") });
        tree["children"]!
            .AsArray()
            .Select(child => $"{Bytes(child!["path"])} {child["keys"]}")
            .Should()
            .Equal("/a/ 2", "/b/ 1");
        await console.CallAsync("tree", new { prefix = Base64("/c/") }, HttpStatusCode.Forbidden);
        await console.CallAsync("watch", new { prefix = Base64("/c/") }, HttpStatusCode.Forbidden);
        var found = await console.LinesAsync("search", new { part = Base64("2") });
        found
            .SelectMany(line => line["hits"]!.AsArray())
            .Select(hit => Bytes(hit!["start"]))
            .Should()
            .Equal("/a/2", "/b/2");
        ((int)found[^1]["total"]!, (bool)found[^1]["isRestricted"]!).Should().Be((3, true));
        var folders = new
        {
            prefix = Base64("/"),
            delimiter = Base64("/"),
            folders = $"{Base64("/a/")},{Base64("/b/")}",
        };
        (await console.CallAsync("sizes", folders))["sizes"]!.AsArray().Should().BeEmpty();
        (await console.LinesAsync("measure", folders))
            .SelectMany(line => line["sizes"]!.AsArray())
            .Select(size => (int)size!["bytes"]!)
            .Should()
            .Equal(10, 5);
        await console.CallAsync("search", new { prefix = Base64("/c/"), part = Base64("1") }, HttpStatusCode.Forbidden);
        await console.CallAsync(
            "edit",
            new
            {
                key = Base64("/a/1"),
                value = "",
                revision = "2",
            },
            HttpStatusCode.Forbidden
        );
        (await console.CallAsync("users", new { }))["rows"]!
            .ToJsonString()
            .Should()
            .Be("""[{"name":"ann","roles":["r"]}]""");
        (await console.CallAsync("roles", new { }))["rows"]![0]!["permissions"]!
            .AsArray()
            .Select(granted => $"{granted!["access"]} {granted["shape"]}")
            .Should()
            .Equal("read prefix", "read key", "write prefix");
    }

    [Fact]
    public async Task Watch_SendsOnlyTheStartOfAValue()
    {
        using var client = new KvClient(member.Endpoint);
        await using var console = await StartAsync(member.Endpoint);
        using var response = await console.Http.SendAsync(
            Request("watch", new { prefix = Base64("console-watch/") }),
            HttpCompletionOption.ResponseHeadersRead
        );
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
        await client.Kv.PutAsync("console-watch/a", new byte[5000]);
        JsonArray events = [];
        while (events.Count == 0)
            events = JsonNode.Parse((await lines.ReadLineAsync())!)!["events"]!.AsArray();
        var value = events.Single()!["value"]!;
        (Bytes(value["start"]).Length, (int)value["size"]!).Should().Be((PageJson.ValueExcerptBytes, 5000));
    }

    [Fact]
    public async Task Ids_KeepAllTheirBits()
    {
        using var client = new KvClient(member.Endpoint);
        var granted = await client.Lease.GrantAsync(new LeaseGrantRequest { ID = long.MaxValue - 2, TTL = 3600 });
        await using var console = await StartAsync(member.Endpoint);
        (await console.CallAsync("leases", new { filter = "7FFFFFFFFFFF" }))["rows"]![0]!["id"]!
            .GetValue<string>()
            .Should()
            .Be("7ffffffffffffffd");
        (await console.CallAsync("cluster", new { }))["leader"]!
            .GetValue<string>()
            .Should()
            .Be($"{granted.Header.MemberId:x}");
        await client.Lease.RevokeAsync(new LeaseRevokeRequest { ID = granted.ID });
    }

    private static async Task RunAsync(OneMember server, params string[] commands)
    {
        foreach (var command in commands)
        {
            var run = new CtlRun();
            (await run.RunAsync(["--endpoints", server.Endpoint, "--command-timeout=1m", .. command.Split(' ')]))
                .Should()
                .Be(0, run.Errors);
        }
    }
}
