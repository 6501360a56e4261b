using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.PrefixLimits;
using static KvStore.StateMachine.Tests.Machine;

namespace KvStore.StateMachine.Tests;

public sealed class LimitApplierTests
{
    [Fact]
    public void Prefix_AboveItsLimit_CanBeOverwrittenAndShrink()
    {
        using var machine = new Machine();
        machine.Grant(7, 60);
        machine.Put("a1", "value", lease: 7);
        machine.Put("a2", "value");
        machine.Put("a3", "value");
        Set(machine, "a", bytes: 3).Should().BeNull();

        // A revision above 127 takes one more byte in the encoded key-value pair. That byte must not count against the
        // prefix's size limit.
        for (var i = 0; i < 130; i++)
            machine.Put("a3", "other");
        machine.Revoke(7).Error.Should().BeNull();
        machine.Delete("a2").Deleted.Should().Be(1);
        machine
            .Apply(CommandKind.Put, new PutRequest { Key = Bytes("a4") })
            .Error.Should()
            .Be(
                new EtcdError(
                    GrpcCode.ResourceExhausted,
                    "kvstore: size limit exceeded for prefix \"a\": it would have 9 bytes, the limit is 3; delete keys or raise the limit"
                )
            );
    }

    [Fact]
    public void Set_InvalidOrTooMany_IsRefused()
    {
        using var machine = new Machine { CommitsEachEntry = false };
        Set(machine, "", 1).Should().Be(LimitErrors.InvalidPrefix);
        Set(machine, new string('a', LimitTable.PrefixBytesMax + 1), 1).Should().Be(LimitErrors.InvalidPrefix);
        Set(machine, "a", -1).Should().Be(LimitErrors.Negative);
        Set(machine, "a", 0).Should().Be(LimitErrors.NothingLimited);
        for (var i = 0; i < LimitTable.LimitsMax; i++)
            Set(machine, $"p{i}", 1).Should().BeNull();
        Set(machine, "a", 1).Should().Be(LimitErrors.TooManyLimits);
        Set(machine, "p1", long.MaxValue).Should().BeNull();
    }

    /// <summary>
    /// A prefix's limit is stored in the auth table, where a release from before limits refuses unknown records. So
    /// that release refuses the store until the limit is removed.
    /// </summary>
    [Fact]
    public void Record_IsInTheAuthTable_UntilItIsRemoved()
    {
        using var machine = new Machine();
        Set(machine, "a", 1).Should().BeNull();
        machine
            .Apply(CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("ab") })
            .Error.Should()
            .Be(LimitErrors.NotFound);
        machine.Store.TryGet("aqa"u8, new Primitives.ByteWriter()).Should().BeTrue();
        machine.Apply(CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("a") }).Error.Should().BeNull();
        machine.Store.TryGet("aqa"u8, new Primitives.ByteWriter()).Should().BeFalse();
    }

    /// <summary>
    /// An older release that does not know BytesPerSecond passes the field on in a LimitSet command, but ignores it
    /// when it applies the command. This release must ignore it there too.
    /// </summary>
    [Fact]
    public void ByteRate_InTheCommandOfReleasesWithoutIt_IsIgnored()
    {
        using var machine = new Machine();
        var request = new LimitSetRequest { Prefix = Bytes("a"), BytesPerSecond = 7 };
        machine.Apply(CommandKind.LimitSet, request).Error.Should().Be(LimitErrors.NothingLimited);
        machine.Apply(CommandKind.LimitSet, new LimitSetRequest(request) { Keys = 1 }).Error.Should().BeNull();
        Stored(machine).Should().Equal(0x0a, 1, (byte)'a', 0x10, 1);
    }

    /// <summary>
    /// An older release that does not know BytesPerSecond must refuse a stored limit that uses it. So the stored record
    /// must fail to parse as a plain Limit message.
    /// </summary>
    [Fact]
    public void ByteRate_IsStored_InARecordThatReleasesWithoutItRefuse()
    {
        using var machine = new Machine();
        EtcdError? SetRate(long rate) =>
            machine
                .Apply(
                    CommandKind.LimitSetWithByteRate,
                    new LimitSetRequest { Prefix = Bytes("a"), BytesPerSecond = rate }
                )
                .Error;
        SetRate(-1).Should().Be(LimitErrors.Negative);
        SetRate(7).Should().BeNull();
        SetRate(0).Should().Be(LimitErrors.NothingLimited);
        machine.Restart();
        Set(machine, "a", bytes: 3).Should().BeNull();
        LimitTable.Load(machine.Store).All.Select(limit => (limit.Bytes, limit.BytesPerSecond)).Should().Equal((3, 7));
        Limit.Parser.TryParse(Stored(machine), out Limit _).Should().BeFalse();
        LimitTable.IsRecord("a"u8, Stored(machine).AsSpan(1)).Should().BeFalse();

        SetRate(0).Should().BeNull();
        Limit.Parser.ParseFrom(Stored(machine)).Should().Be(new Limit { Prefix = Bytes("a"), Bytes = 3 });
    }

    [Fact]
    public void Txn_ThatDeletesAKeyTwice_GetsItsRoomOnce()
    {
        using var machine = new Machine();
        machine.Put("a1", "value");
        Set(machine, "a", bytes: 7).Should().BeNull();
        var delete = new RequestOp
        {
            RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("a1"), RangeEnd = Bytes("a2") },
        };
        TxnRequest Replace(string value) =>
            new()
            {
                Success =
                {
                    delete,
                    delete,
                    new RequestOp
                    {
                        RequestPut = new PutRequest { Key = Bytes("a3"), Value = Bytes(value) },
                    },
                },
            };
        machine.Txn(Replace("longer")).Error!.Code.Should().Be(GrpcCode.ResourceExhausted);
        machine.Txn(Replace("other")).Error.Should().BeNull();
    }

    [Fact]
    public void User_WithoutPermission_NeitherChangesNorSeesALimit()
    {
        using var auth = new AuthMachine();
        auth.AddUser("alice", "tenant");
        auth.Enable();
        var limit = new LimitSetRequest { Prefix = Bytes("a"), Bytes = 1 };
        auth.Refusal("alice", CommandKind.LimitSet, limit).Should().Be(EtcdErrors.PermissionDenied);
        auth.Refusal("alice", CommandKind.LimitSetWithByteRate, limit).Should().Be(EtcdErrors.PermissionDenied);
        auth.Done("root", CommandKind.LimitSet, limit);
        auth.Refusal("alice", CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("a") })
            .Should()
            .Be(EtcdErrors.PermissionDenied);
        auth.Refusal("alice", CommandKind.Put, new PutRequest { Key = Bytes("a1") })
            .Should()
            .Be(EtcdErrors.PermissionDenied);
        auth.Refusal("root", CommandKind.Put, new PutRequest { Key = Bytes("a1") })!
            .Code.Should()
            .Be(GrpcCode.ResourceExhausted);
    }

    private static byte[] Stored(Machine machine)
    {
        var value = new Primitives.ByteWriter();
        machine.Store.TryGet("aqa"u8, value).Should().BeTrue();
        return value.WrittenSpan.ToArray();
    }

    private static EtcdError? Set(Machine machine, string prefix, long bytes) =>
        machine.Apply(CommandKind.LimitSet, new LimitSetRequest { Prefix = Bytes(prefix), Bytes = bytes }).Error;
}
