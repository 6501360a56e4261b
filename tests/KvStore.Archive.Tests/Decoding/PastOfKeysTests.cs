using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Ctl;
using KvStore.EtcdFormat;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Tests `kvctl history` and `kvctl get --snapshot` on KvStore and on etcd.</summary>
[Trait("Tier", "e2e")]
public sealed class PastOfKeysTests : IAsyncDisposable
{
    private readonly ArchivingMember _owner = new();
    private string _endpoint = "";

    public ValueTask DisposeAsync() => _owner.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task History_ShowsEachRevision_AlsoOfADeletedKey_BackToTheCompaction(bool isEtcd)
    {
        var client = await StartAsync(isEtcd);
        (await CtlAsync("history", "k"))
            .Should()
            .Be(new ProcessResult(0, "", "the key is in none of the revisions that were read\n"));
        await client.Kv.PutAsync("k", "a\nb");
        await client.Kv.PutAsync("k", "a\nc\e");
        await client.Kv.PutAsync("other", "1");
        await client.Kv.PutAsync("k", "a\nc\e");
        await client.Kv.DeleteAsync("k");
        await client.Kv.PutAsync("other", "2");
        const string End = "revision 5: changed (version 3)\n    the same value\nrevision 6: deleted\n";
        const string Whole = "revision 3: changed (version 2)\n    a\n    c\\u001b\n" + End;

        (await CtlAsync("history", "k"))
            .Should()
            .Be(
                new ProcessResult(
                    0,
                    "revision 2: created (version 1)\n    a\n    b\nrevision 3: changed (version 2)\n    ~ line 2: b -> c\\u001b\n"
                        + End,
                    ""
                )
            );
        (await CtlAsync("history", "k", "--rev", "4")).Should().Be(new ProcessResult(0, Whole, ""));
        JsonNode.Parse((await CtlAsync("history", "k", "-w", "json")).Output.Split('\n')[1])!["changes"]!
            .ToJsonString()
            .Should()
            .Be("""[{"change":"changed","path":"line 2","before":"b","after":"c\\u001b"}]""");
        await CtlAsync("compaction", "--physical", "4");
        await client.Kv.PutAsync("k", "new");
        (await CtlAsync("history", "k"))
            .Should()
            .Be(
                new ProcessResult(
                    0,
                    Whole + "revision 8: created (version 1)\n    new\n",
                    "revisions before 4 are compacted\n"
                )
            );
        (await CtlAsync("history", "k", "--rev", "9")).Errors.Should().Contain("future revision");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Snapshot_AnswersAsItsServer_AlsoInManyPasses_UnlessItIsDamaged(bool isEtcd)
    {
        var file = await SaveRandomKeysAsync(await StartAsync(isEtcd));
        string[] requests =
        [
            "k7",
            "none",
            "k1 k3",
            "k3 k1",
            "k --prefix",
            "k2 --from-key",
            "k --prefix --rev 60",
            "k --prefix --rev 40",
            "k --prefix --rev 39",
            "k --rev 1000",
            "k --prefix --limit 3",
            "k --prefix --order DESCEND --limit 3",
            "k --prefix --keys-only",
            "k --prefix --sort-by VALUE --order DESCEND",
            "k --prefix --sort-by MODIFY --limit 3",
            "k --prefix --sort-by CREATE --order ASCEND --limit 3",
            "k --prefix --min-mod-rev 70 --max-create-rev 90 --limit 4",
            "k --prefix --max-mod-rev 100 --min-create-rev 20",
            "k --prefix --count-only",
        ];

        foreach (var request in requests.SelectMany(static request => new[] { request, request + " -w fields" }))
        {
            var live = await CtlAsync(["get", .. request.Split(' ')]);
            var read = await _owner.CtlAsync([
                "get",
                "--snapshot",
                file,
                "--endpoints",
                "127.0.0.1:1",
                .. request.Split(' '),
            ]);
            Comparable(read).Should().Be(Comparable(live), request);
        }

        ShouldBeTheSameInManyPasses(file);
        await ShouldBeRefusedIfDamagedAsync(file);

        static ProcessResult Comparable(ProcessResult result) =>
            result with
            {
                Output = Regex.Replace(result.Output, "\"(ClusterID|MemberID|RaftTerm)\" : \\d+", ""),
            };
    }

    private static void ShouldBeTheSameInManyPasses(string file)
    {
        using var opened = new ReadOnlyFile(file);
        List<string> Read(long passBytes, bool isDescending)
        {
            var keys = new SnapshotKeys(SnapshotSource.Open(opened, file));
            return keys.Find([0], [0], keys.Latest, isDescending, passBytes)
                .Select(key => GoText.OfBytes([.. key.Key.Span, .. keys.ValueOf(key)]))
                .ToList();
        }

        var all = Read(long.MaxValue, isDescending: false);
        all.Should().HaveCountGreaterThan(10);
        Read(passBytes: 1, isDescending: false).Should().Equal(all);
        Read(passBytes: 700, isDescending: true).Should().Equal(Enumerable.Reverse(all));
    }

    private async Task ShouldBeRefusedIfDamagedAsync(string file)
    {
        var bytes = await File.ReadAllBytesAsync(file);
        bytes[^1]++;
        await File.WriteAllBytesAsync(file, bytes);
        (await CtlAsync("get", "k", "--prefix", "--snapshot", file))
            .Should()
            .Match<ProcessResult>(static result =>
                result.ExitCode == 1 && result.Output == "" && result.Errors.Contains("SHA-256 does not match")
            );
        var expected = await CtlAsync("get", "k", "--prefix");
        (await CtlAsync("get", "k", "--prefix", "--snapshot", file, "--skip-hash-check")).Should().Be(expected);
        await File.WriteAllBytesAsync(file, bytes[..^32]);
        (await CtlAsync("get", "k", "--prefix", "--snapshot", file))
            .Should()
            .Be(expected, "etcd's database file has no hash");
        await File.WriteAllBytesAsync(file, bytes[..9000]);
        (await CtlAsync("get", "k", "--snapshot", file)).Errors.Should().Contain("the file is truncated");
    }

    private async Task<KvClient> StartAsync(bool isEtcd)
    {
        var (server, client) = await _owner.StartAsync(
            ServerProcess.OneMember(isEtcd ? Checkout.Etcd : Checkout.Server, _owner.Folder.Combine("data"))
        );
        _endpoint = server.Endpoint;
        return client;
    }

    /// <summary>
    /// Writes random keys and saves a snapshot. Values fill up to two pages, so that etcd's bbolt file has branch pages
    /// and overflow pages.
    /// </summary>
    private async Task<string> SaveRandomKeysAsync(KvClient client)
    {
        var random = new Prng(38);
        for (var step = 0; step < 130; step++)
        {
            var key = $"k{random.Below(30)}";
            if (random.Chance(1, 5))
                await client.Kv.DeleteAsync(key);
            else
                await client.Kv.PutAsync(
                    key,
                    $"{random.NextUInt64()}" + new string('x', random.Chance(1, 10) ? 6000 : 100)
                );
        }

        var file = _owner.Folder.Combine("saved.db");
        (await CtlAsync("compaction", "--physical", "40")).ExitCode.Should().Be(0);
        (await CtlAsync("snapshot", "save", file)).ExitCode.Should().Be(0);
        return file;
    }

    private Task<ProcessResult> CtlAsync(params string[] words) =>
        _owner.CtlAsync(["--endpoints", _endpoint, .. words]);
}
