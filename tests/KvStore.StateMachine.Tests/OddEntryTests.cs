using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Snapshots;
using KvStore.Simulation;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// every log entry is applied or refused, whatever it contains, and a restart can read the result. An exception
/// would crash every member, again at each restart.
/// </summary>
public sealed class OddEntryTests
{
    private const int EntriesPerSeed = 400;

    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, 20).Select(static seed => (ulong)seed)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void OddEntries_AreAppliedOrRefused_AndRead(ulong seed)
    {
        var prng = new Prng(seed);
        var odd = new OddMessages(prng);
        using var machine = new Machine(seed: seed);
        machine.Change(
            new MembershipStep
            {
                Kind = MembershipStep.Types.Kind.AddVoter,
                Member = new MemberRecord { Id = 1, PeerUrls = { "http://m1" } },
            }
        );
        int applied = 0,
            refused = 0;
        for (var i = 0; i < EntriesPerSeed; i++)
        {
            var isChange = prng.Chance(1, 4);
            var data = isChange ? odd.MakeBytes<MembershipCommand>() : odd.MakeBytes<Command>();
            if (
                !isChange
                && CommandFields.TryRead(data, out var command)
                && command.Kind != CommandKind.None
                && !command.IsKnown
            )
                continue;
            var entry = new LogEntry(
                new Term(1),
                machine.Applier.State.Index.Next,
                isChange ? LogEntryKind.Membership : LogEntryKind.Command,
                data
            );
            var isRefused = machine.Apply(entry).Error is not null;
            applied += isRefused ? 0 : 1;
            refused += isRefused ? 1 : 0;
            if (prng.Chance(1, 40))
                machine.Restart();
        }

        machine.Restart();
        (applied > EntriesPerSeed / 20 && refused > EntriesPerSeed / 20)
            .Should()
            .BeTrue($"{applied} applied, {refused} refused");
    }

    /// <summary>
    /// Each put has IgnoreValue, so it is small but rewrites a large value. Both values together exceed the limit of a
    /// batch.
    /// </summary>
    [Fact]
    public void Txn_ThatWritesMoreThanABatchHolds_IsRefusedAndChangesNothing()
    {
        using var machine = new Machine(commandBytesMax: 10_000);
        machine.Put("a", new string('v', 6_000));
        machine.Put("b", new string('v', 6_000));
        var keep = new TxnRequest { Success = { Keep("a"), Keep("b") } };
        machine.Txn(keep).Error.Should().Be(EtcdErrors.RequestTooLarge);
        keep.Success.RemoveAt(1);
        machine.Txn(keep).Error.Should().BeNull();
        machine.RangeDone("a", "c").Kvs.Select(static pair => pair.Version).Should().Equal(2, 1);
    }

    [Fact]
    public void Deletion_OfMoreThanABatchHolds_IsRefused_ItsPartsAreNot()
    {
        using var machine = new Machine(commandBytesMax: 10_000);
        machine.Put("other", new string('v', 9_000));
        for (var i = 0; i < 200; i++)
            machine.Put($"k{i:000}", "v");
        var all = new DeleteRangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l") };
        machine.Apply(CommandKind.DeleteRange, all).Error.Should().Be(EtcdErrors.RequestTooLarge);
        machine
            .Txn(new TxnRequest { Success = { new RequestOp { RequestDeleteRange = all } } })
            .Error.Should()
            .Be(EtcdErrors.RequestTooLarge);
        machine.Delete("k", "k100").Deleted.Should().Be(100);
        machine.Delete("k", "l").Deleted.Should().Be(100);
    }

    [Fact]
    public void Txn_ThatDeletesTheSameKeysManyTimes_IsCountedByItsKeys()
    {
        using var machine = new Machine(commandBytesMax: 10_000);
        for (var i = 0; i < 100; i++)
            machine.Put($"k{i:00}", "v");
        string[][] ranges =
        [
            ["k5", "k7"],
            ["k", "l"],
            ["k00", ""],
            ["k3", "k6"],
            ["k9", "\0"],
            ["k", "l"],
            ["l", "k"],
            ["\0", "\0"],
        ];
        var txn = new TxnRequest();
        foreach (var range in ranges)
            txn.Success.Add(
                new RequestOp
                {
                    RequestDeleteRange = new DeleteRangeRequest
                    {
                        Key = Machine.Bytes(range[0]),
                        RangeEnd = Machine.Bytes(range[1]),
                    },
                }
            );
        machine.Txn(txn).Error.Should().BeNull();
        machine.RangeDone("k", "l").Kvs.Should().BeEmpty();
    }

    [Fact]
    public void Txn_WhosePreviousValuesExceedAnAnswer_IsDoneAndSaysSo()
    {
        using var machine = new Machine(new ApplierOptions { ResponseBytesMax = 5_000 });
        machine.Put("a", new string('v', 3_000));
        machine.Put("b", new string('v', 3_000));
        var reply = machine.Txn(new TxnRequest { Success = { Replace("a"), Replace("b") } });
        reply.Error.Should().Be(KvStoreErrors.AppliedWithoutResponse);
        machine.RangeDone("a", "c").Kvs.Select(static pair => pair.Version).Should().Equal(2, 2);
    }

    private static RequestOp Keep(string key) =>
        new()
        {
            RequestPut = new PutRequest { Key = Machine.Bytes(key), IgnoreValue = true },
        };

    private static RequestOp Replace(string key) =>
        new()
        {
            RequestPut = new PutRequest { Key = Machine.Bytes(key), PrevKv = true },
        };
}
