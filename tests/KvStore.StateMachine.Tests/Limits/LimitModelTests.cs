using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// A write must be refused exactly if it would raise a prefix's keys or bytes beyond the limit. A state machine without
/// limits runs each random write first, and its keys are counted. The writes are not validated, so their operations
/// overlap in every way.
/// </summary>
public sealed class LimitModelTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void RandomWrites_AreRefusedIfTheirResultWouldExceedALimit(ulong seed)
    {
        var prng = new Prng(seed);
        var refusals = 0;
        for (var round = 0; round < 150; round++)
            refusals += RunUntilRefused(prng) ? 1 : 0;
        refusals.Should().BeInRange(50, 149);
    }

    private static bool RunUntilRefused(Prng prng)
    {
        using Machine free = new(),
            limited = new();
        var limits = new List<LimitSetRequest>();
        for (var step = 0; step < 20; step++)
        {
            if (step is >= 6 and < 9)
            {
                var limit = new LimitSetRequest
                {
                    Prefix = Key(prng, 2),
                    Keys = prng.Below(5),
                    Bytes = prng.Below(3) * prng.Below(15),
                    WritesPerSecond = 1,
                };
                limited.Apply(CommandKind.LimitSet, limit).Error.Should().BeNull();
                limits.RemoveAll(other => other.Prefix == limit.Prefix);
                limits.Add(limit);
            }

            var (kind, write) = prng.Chance(1, 3)
                ? (CommandKind.Put, (IMessage)Put(prng))
                : (CommandKind.Txn, Txn(prng, depth: 0));
            var before = Pairs(free);
            var otherError = free.Apply(kind, write).Error;
            var after = Pairs(free);
            var exceeded = limits.SelectMany(limit => Excesses(limit, before, after)).ToList();
            var error = limited.Apply(kind, write).Error;
            Assert.Equal(exceeded.Count == 0 ? after : before, Pairs(limited));
            if (exceeded.Count == 0)
            {
                Assert.Equal(otherError, error);
                continue;
            }

            error.Should().NotBeNull();
            error.Text.Should().ContainAny(exceeded);
            limited.Restart();
            using var view = limited.Keys.OpenView();
            SizeRules.Refusal(view, limited.Applier.Limits, kind, write.ToByteArray()).Should().Be(error);
            return true;
        }

        return false;
    }

    private static IEnumerable<string> Excesses(LimitSetRequest limit, List<KeyValue> before, List<KeyValue> after)
    {
        List<int> Sizes(List<KeyValue> pairs) =>
            [
                .. pairs
                    .Where(pair => pair.Key.Span.StartsWith(limit.Prefix.Span))
                    .Select(pair => pair.Key.Length + pair.Value.Length),
            ];
        var old = Sizes(before);
        var now = Sizes(after);
        if (limit.Keys > 0 && now.Count > Math.Max(old.Count, limit.Keys))
            yield return $"it would have {now.Count} keys, the limit is {limit.Keys};";
        if (limit.Bytes > 0 && now.Sum() > Math.Max(old.Sum(), limit.Bytes))
            yield return $"it would have {now.Sum()} bytes, the limit is {limit.Bytes};";
    }

    private static List<KeyValue> Pairs(Machine machine) => [.. machine.RangeDone("\0", "\0").Kvs];

    private static TxnRequest Txn(Prng prng, int depth)
    {
        var txn = new TxnRequest
        {
            Compare =
            {
                new Compare { Key = Key(prng, 3), Version = 0 },
            },
        };
        for (var ops = prng.Below(12); ops > 0; ops--)
        {
            (prng.Chance(1, 2) ? txn.Success : txn.Failure).Add(
                prng.Below(8) switch
                {
                    0 when depth < 2 => new RequestOp { RequestTxn = Txn(prng, depth + 1) },
                    1 => new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Key(prng, 3) } },
                    2 => new RequestOp
                    {
                        RequestDeleteRange = new DeleteRangeRequest { Key = Key(prng, 3), RangeEnd = Key(prng, 3) },
                    },
                    _ => new RequestOp { RequestPut = Put(prng) },
                }
            );
        }

        return txn;
    }

    private static PutRequest Put(Prng prng) =>
        prng.Chance(1, 12)
            ? new PutRequest { Key = Key(prng, 1), IgnoreValue = true }
            : new PutRequest { Key = Key(prng, 3), Value = ByteString.CopyFrom(new byte[prng.Below(8)]) };

    private static ByteString Key(Prng prng, int bytesMax)
    {
        byte[] alphabet = [0, 1, 0xff];
        return ByteString.CopyFrom(
            Enumerable.Range(0, 1 + prng.Below(bytesMax)).Select(_ => alphabet[prng.Below(alphabet.Length)]).ToArray()
        );
    }
}
