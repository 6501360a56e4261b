using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// An audit log line has limited space. Tests that a long part of a transaction, such as its reads, does not push the
/// other parts out of that line.
/// </summary>
public sealed class AuditedTxnTests
{
    private static readonly string _long = new('p', 1000);

    private static readonly RequestOp[] _writes =
    [
        Put("target"),
        new()
        {
            RequestDeleteRange = new DeleteRangeRequest { Key = Key("from"), RangeEnd = Key("fron") },
        },
    ];

    private static readonly Dictionary<string, RequestOp[]> _before = new()
    {
        ["long reads"] = [.. Enumerable.Range(0, 70).Select(i => Get($"{_long}{i}"))],
        ["nested reads"] = [.. Enumerable.Range(0, 10).Select(_ => Nested(Enumerable.Repeat(Get("r"), 30)))],
        ["long puts"] = [.. Enumerable.Range(0, 70).Select(i => Put($"{_long}{i}"))],
        ["nested puts"] =
        [
            .. Enumerable.Range(0, 10).Select(i => Nested(Enumerable.Range(0, 30).Select(j => Put($"{i}/{j}")))),
        ],
    };

    [Theory]
    [InlineData("long reads", "root", "OK")]
    [InlineData("nested reads", "root", "OK")]
    [InlineData("long puts", "root", "OK")]
    [InlineData("nested puts", "root", "OK")]
    [InlineData("long reads", "reader", "PermissionDenied")]
    [InlineData("nested reads", "reader", "PermissionDenied")]
    public async Task Writes_AfterManyOtherOperations_AreNamed(string before, string user, string result)
    {
        // The queue of unwritten audit lines is made so small that a single line with long keys exceeds it.
        var line = await LineOfAsync(
            MemoryTrail.Usual with
            {
                QueueBytesMax = 60_000,
            },
            user,
            new TxnRequest { Success = { _before[before], _writes } }
        );
        line.Should()
            .ContainAll(
                "{'op':'Put','key':'target'}",
                "{'op':'DeleteRange','key':'from','range_end':'fron'}",
                $"'result':'{result}'"
            );
        line.Contains("operations_omitted", StringComparison.Ordinal).Should().Be(result != "OK");
    }

    [Fact]
    public async Task ChosenReadAndComparison_AfterManyOthers_AreNamed()
    {
        var compares = Enumerable
            .Range(0, 70)
            .Select(i => $"{_long}{i}")
            .Append("k/compared")
            .Select(key => new Compare { Key = Key(key) });
        var txn = new TxnRequest { Compare = { compares }, Success = { _before["long reads"], Get("k/read") } };
        (await LineOfAsync(MemoryTrail.Usual, "root", txn))
            .Should()
            .ContainAll("'k/compared'", "'k/read'")
            .And.NotContain("omitted");
    }

    private static async Task<string> LineOfAsync(AuditOptions options, string user, TxnRequest txn)
    {
        using var audit = new MemoryTrail(options);
        await using var host = await AuthHost.StartAsync(audit: audit.Trail);
        await audit.TakeAsync();
        await host.OutcomeAsync(user, ApiHost.Path("KV/Txn"), isStream: false, txn);
        return (await audit.TakeAsync()).Should().ContainSingle().Which;
    }

    private static RequestOp Get(string key) => new() { RequestRange = new RangeRequest { Key = Key(key) } };

    private static RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = Key(key) } };

    private static RequestOp Nested(IEnumerable<RequestOp> operations) =>
        new() { RequestTxn = new TxnRequest { Success = { operations } } };

    private static ByteString Key(string text) => ByteString.CopyFromUtf8(text);
}
