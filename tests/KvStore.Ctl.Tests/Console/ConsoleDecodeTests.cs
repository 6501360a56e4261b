using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;
using static KvStore.Ctl.Tests.RunningConsole;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class ConsoleDecodeTests(OneMember member)
{
    /// <summary>The password's length is a multiple of three, so its base64 has no padding.</summary>
    private const string Password = "hunter-hunter-0";

    [Theory]
    [InlineData("protobuf", "k8s\0\n\f\n\u0002v1\u0012\u0006Secret\u0012\u0017\u0012\u0015\n\u0002pw\u0012\u000fDATA")]
    [InlineData("cut", "k8s\0\n\f\n\u0002v1\u0012\u0006Secret\u0012\u0037\u0012\u0015\n\u0002pw\u0012\u000fDATA")]
    [InlineData("json", """{"apiVersion":"v1","kind":"Secret","stringData":{"pw":"DATA"}}""")]
    [InlineData("text", "DATA")]
    public async Task Secret_IsInNoAnswer_UntilItIsAskedFor(string name, string form)
    {
        var key = $"console-decode/secrets/default/{name}";
        var value = form.Replace("DATA", Password, StringComparison.Ordinal);
        using var client = new KvClient(member.Endpoint);
        await using var console = await StartAsync(member.Endpoint);
        using var watch = await console.Http.SendAsync(
            Request("watch", new { prefix = Base64(key), decode = "true" }),
            HttpCompletionOption.ResponseHeadersRead
        );
        using var lines = new StreamReader(await watch.Content.ReadAsStreamAsync());
        await client.Kv.PutAsync(key, value.Replace("-0", "-1", StringComparison.Ordinal));
        await client.Kv.PutAsync(key, value);
        var answers = new List<JsonNode?>();
        while (answers.Count < 2)
            answers.AddRange(JsonNode.Parse((await lines.ReadLineAsync())!)!["events"]!.AsArray());
        answers.Add(
            await console.CallAsync(
                "history",
                new
                {
                    key = Base64(key),
                    decode = "true",
                    secrets = "true",
                }
            )
        );
        answers.Add(await console.CallAsync("value", new { key = Base64(key), decode = "true" }));

        answers
            .SelectMany(Texts)
            .Should()
            .NotContain(text => text.Contains("hunter") || text.Contains(Base64("hunter")));
        ((bool)answers[^1]!["decoded"]!["isHidden"]!).Should().BeTrue();
        Bytes(
                (
                    await console.CallAsync(
                        "value",
                        new
                        {
                            key = Base64(key),
                            decode = "true",
                            secrets = "true",
                        }
                    )
                )["value"]
            )
            .Should()
            .Be(value);
    }

    [Fact]
    public async Task Calls_WithoutDecode_AnswerWithTheStoredBytes()
    {
        const string Key = "console-plain/secrets/default/a",
            Value = """{"apiVersion":"v1","kind":"Secret","stringData":{"pw":"x"}}""";
        using var client = new KvClient(member.Endpoint);
        await client.Kv.PutAsync(Key, Value);
        await using var console = await StartAsync(member.Endpoint);
        (await console.CallAsync("value", new { key = Base64(Key) }))
            .AsObject()
            .Select(field => (field.Key, Bytes(field.Value)))
            .Should()
            .Equal(("value", Value));
        Bytes((await console.CallAsync("history", new { key = Base64(Key) }))["versions"]![0]!["value"]!["start"])
            .Should()
            .Be(Value);
    }

    [Fact]
    public async Task History_NamesTheChangedFields_AlsoInTheLastRowOfAPage()
    {
        using var client = new KvClient(member.Endpoint);
        for (var replicas = 0; replicas < KeyHistory.VersionsMax + 2; replicas++)
            await client.Kv.PutAsync(
                "console-fields",
                $$$"""{"apiVersion":"a/v1","kind":"A","metadata":{"generation":{{{replicas}}}},"spec":{"replicas":{{{replicas}}}}}"""
            );
        await using var console = await StartAsync(member.Endpoint);
        var first = await console.CallAsync("history", new { key = Base64("console-fields"), decode = "true" });
        var second = await console.CallAsync(
            "history",
            new
            {
                key = Base64("console-fields"),
                decode = "true",
                revision = (string?)first["next"],
            }
        );

        var rows = first["versions"]!
            .AsArray()
            .Concat(second["versions"]!.AsArray())
            .Select(row =>
                row!["changes"]?["fields"]![0] is { } field
                    ? string.Join(' ', field.AsObject().Select(part => Bytes(part.Value!["start"])))
                    : null
            );
        rows.Should()
            .Equal(
                Enumerable
                    .Range(0, KeyHistory.VersionsMax + 2)
                    .Reverse()
                    .Select(now => now == 0 ? null : $"spec.replicas {now - 1} {now}")
            );
    }

    [Fact]
    public void LongField_IsShownFromItsDifference()
    {
        static ShownValue Value(int end) =>
            new(
                GoText.ToBytes("k"),
                GoText.ToBytes($$"""{"a":"{{new string('x', 300)}}{{end}}"}"""),
                showsSecrets: false
            );
        var field = Value(2).ChangesSince(Value(1))!["fields"]![0]!;
        Bytes(field["before"]!["start"]).Should().EndWith("xxx1\"");
        Bytes(field["after"]!["start"]).Should().EndWith("xxx2\"");
    }

    [Fact]
    public async Task Watch_InAFlood_ReadsFewPreviousValues()
    {
        var time = new FakeTimeProvider();
        var reads = 0;
        var watched = new WatchedValues(ReadAsync, time);
        var entry = new KvEntry("k", """{"a":2}""", new Revision(2), new Revision(3), Version: 2, default);
        for (var second = 0; second < 2; second++, time.Advance(TimeSpan.FromSeconds(1)))
        {
            for (var change = 0; change < 100; change++)
                await watched.DescribeAsync(entry, [], CancellationToken.None);
        }

        reads.Should().Be(2 * WatchedValues.ReadsPerSecondMax);

        Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellation)
        {
            reads++;
            return Task.FromResult(
                new RangeResponse { Kvs = { new KeyValue { Value = GoText.ToBytes("""{"a":1}""") } } }
            );
        }
    }

    [Theory]
    [InlineData(100)]
    [InlineData(3000)]
    public async Task Watch_WithSlowReads_SpendsLittleTimeOnThem(int readMilliseconds)
    {
        var time = new FakeTimeProvider();
        var reads = 0;
        var watched = new WatchedValues(ReadAsync, time);
        var entry = new KvEntry("k", """{"a":2}""", new Revision(2), new Revision(3), Version: 2, default);
        for (var change = 0; change < 3000; change++, time.Advance(TimeSpan.FromMilliseconds(20)))
            await watched.DescribeAsync(entry, [], CancellationToken.None);

        (reads * readMilliseconds).Should().BeInRange(10_000, 20_000, "the changes came within a minute");

        Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellation)
        {
            reads++;
            time.Advance(TimeSpan.FromMilliseconds(readMilliseconds));
            return Task.FromResult(new RangeResponse());
        }
    }

    /// <summary>
    /// Returns all strings of a JSON response, plus the decoded form of each string that is valid base64.
    /// </summary>
    private static IEnumerable<string> Texts(JsonNode? node) =>
        node switch
        {
            JsonObject fields => fields.SelectMany(field => Texts(field.Value)),
            JsonArray items => items.SelectMany(Texts),
            JsonValue value when value.TryGetValue(out string? text) => System.Buffers.Text.Base64.IsValid(text)
                ? [text, Bytes(value)]
                : [text],
            _ => [],
        };
}
