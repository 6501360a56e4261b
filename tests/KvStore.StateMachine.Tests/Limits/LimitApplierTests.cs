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

        // The stored pair grows with its revision, but the figure does not.
        for (var i = 0; i < 130; i++)
            machine.Put("a3", "other");
        machine.Revoke(7).Error.Should().BeNull();
        machine.Delete("a2").Deleted.Should().Be(1);
        machine.Apply(CommandKind.Put, new PutRequest { Key = Bytes("a4") }).Error.Should().Be(new EtcdError(
            GrpcCode.ResourceExhausted, "kvstore: size limit exceeded for prefix \"a\": it would have 9 bytes, the limit is 3; delete keys or raise the limit"));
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

    /// <summary>Releases without limits refuse a store with an unknown record in the auth table, and accept it again without one.</summary>
    [Fact]
    public void Record_IsInTheAuthTable_UntilItIsRemoved()
    {
        using var machine = new Machine();
        Set(machine, "a", 1).Should().BeNull();
        machine.Apply(CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("ab") }).Error.Should().Be(LimitErrors.NotFound);
        machine.Store.TryGet("aqa"u8, new Primitives.ByteWriter()).Should().BeTrue();
        machine.Apply(CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("a") }).Error.Should().BeNull();
        machine.Store.TryGet("aqa"u8, new Primitives.ByteWriter()).Should().BeFalse();
    }

    [Fact]
    public void User_WithoutPermission_NeitherChangesNorSeesALimit()
    {
        using var auth = new AuthMachine();
        auth.AddUser("alice", "tenant");
        auth.Enable();
        var limit = new LimitSetRequest { Prefix = Bytes("a"), Bytes = 1 };
        auth.Refusal("alice", CommandKind.LimitSet, limit).Should().Be(EtcdErrors.PermissionDenied);
        auth.Done("root", CommandKind.LimitSet, limit);
        auth.Refusal("alice", CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = Bytes("a") }).Should().Be(EtcdErrors.PermissionDenied);
        auth.Refusal("alice", CommandKind.Put, new PutRequest { Key = Bytes("a1") }).Should().Be(EtcdErrors.PermissionDenied);
        auth.Refusal("root", CommandKind.Put, new PutRequest { Key = Bytes("a1") })!.Code.Should().Be(GrpcCode.ResourceExhausted);
    }

    private static EtcdError? Set(Machine machine, string prefix, long bytes) =>
        machine.Apply(CommandKind.LimitSet, new LimitSetRequest { Prefix = Bytes(prefix), Bytes = bytes }).Error;
}
