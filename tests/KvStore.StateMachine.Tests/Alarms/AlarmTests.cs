using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using static KvStore.Protocol.Etcd.AlarmRequest.Types;

namespace KvStore.StateMachine.Tests;

public sealed class AlarmTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void RaiseListLower_AsEtcd()
    {
        // As observed on etcd 3.5.30: a second activation returns the alarm again, Get ignores the member ID, and a
        // second deactivation returns nothing.
        Answer(AlarmAction.Activate, 7, AlarmType.Nospace).Should().Equal((7UL, AlarmType.Nospace));
        Answer(AlarmAction.Activate, 7, AlarmType.Nospace).Should().Equal((7UL, AlarmType.Nospace));
        Answer(AlarmAction.Activate, 8, AlarmType.Corrupt).Should().Equal((8UL, AlarmType.Corrupt));
        Answer(AlarmAction.Get, 9, AlarmType.None).Should().Equal((7UL, AlarmType.Nospace), (8UL, AlarmType.Corrupt));
        Answer(AlarmAction.Get, 0, AlarmType.Corrupt).Should().Equal((8UL, AlarmType.Corrupt));
        _machine.Restart();
        Answer(AlarmAction.Get, 0, AlarmType.None).Should().Equal((7UL, AlarmType.Nospace), (8UL, AlarmType.Corrupt));
        Answer(AlarmAction.Deactivate, 0, AlarmType.Nospace).Should().BeEmpty();
        Answer(AlarmAction.Deactivate, 7, AlarmType.Nospace).Should().Equal((7UL, AlarmType.Nospace));
        Answer(AlarmAction.Deactivate, 7, AlarmType.Nospace).Should().BeEmpty();
        Answer(AlarmAction.Activate, 7, AlarmType.None).Should().BeEmpty();
    }

    [Fact]
    public void NoSpace_StopsWhatTakesSpace_NothingElse()
    {
        // M18: the NOSPACE alarm refuses only requests that need space, also after a restart.
        _machine.Grant(1, 10);
        _machine.Put("a", "1", 1);
        _machine.Alarm(AlarmAction.Activate, 3, AlarmType.Nospace);
        _machine.Restart();
        var put = new PutRequest { Key = Machine.Bytes("b") };
        var nested = new TxnRequest
        {
            Failure =
            {
                new RequestOp { RequestTxn = new TxnRequest { Success = { new RequestOp { RequestPut = put } } } },
            },
        };
        _machine.Apply(CommandKind.Put, put).Error.Should().Be(EtcdErrors.NoSpace);
        _machine.Txn(nested).Error.Should().Be(EtcdErrors.NoSpace);
        _machine.Grant(2, 10).Error.Should().Be(EtcdErrors.NoSpace);
        var deletes = new TxnRequest
        {
            Success = { new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Machine.Bytes("z") } } },
        };
        _machine.Txn(deletes).Error.Should().BeNull();
        _machine.RangeDone("a").Count.Should().Be(1);
        _machine.Compact(2).Error.Should().BeNull();
        _machine.Revoke(1).Error.Should().BeNull();
        _machine.Delete("a").Deleted.Should().Be(0);
        _machine.Alarm(AlarmAction.Deactivate, 3, AlarmType.Nospace);
        _machine.Apply(CommandKind.Put, put).Error.Should().BeNull();
    }

    [Fact]
    public void Corrupt_StopsEveryChangeOfKeysAndLeases()
    {
        // C15: the CORRUPT alarm refuses all changes of keys and leases, and takes precedence over NOSPACE.
        _machine.Grant(1, 10);
        _machine.Alarm(AlarmAction.Activate, 3, AlarmType.Corrupt);
        _machine.Alarm(AlarmAction.Activate, 3, AlarmType.Nospace);
        Reply[] refused =
        [
            _machine.Apply(CommandKind.Put, new PutRequest { Key = Machine.Bytes("b") }),
            _machine.Apply(CommandKind.DeleteRange, new DeleteRangeRequest { Key = Machine.Bytes("b") }),
            _machine.Txn(new TxnRequest()),
            _machine.Compact(1),
            _machine.Grant(2, 10),
            _machine.Revoke(1),
        ];
        Assert.All(refused, reply => reply.Error.Should().Be(EtcdErrors.Corrupt));
        _machine.Checkpoint(1, 5).Error.Should().BeNull();
    }

    [Fact]
    public void Request_ThatIsCut_IsRefused()
    {
        var command = new Primitives.ByteWriter();
        CommandWriter.Write(command, new Primitives.RequestId(1), default, CommandKind.Alarm, [0x08]);
        _machine
            .Apply(new Primitives.LogEntry(new(1), new(1), Primitives.LogEntryKind.Command, command.ToArray()))
            .Error.Should()
            .Be(EtcdErrors.MalformedRequest);
    }

    [Theory]
    [InlineData(new[] { AlarmOrigin.OwnQuota }, AlarmOrigin.OwnQuota)]
    [InlineData(new[] { AlarmOrigin.OwnMemory }, AlarmOrigin.OwnMemory)]
    [InlineData(new[] { AlarmOrigin.Other, AlarmOrigin.OwnQuota }, AlarmOrigin.Other)]
    [InlineData(new[] { AlarmOrigin.OwnQuota, AlarmOrigin.Other }, AlarmOrigin.Other)]
    public void Origin_IsAClientsOnceAClientHasRaisedIt_AlsoAfterARestart(AlarmOrigin[] raisers, AlarmOrigin expected)
    {
        var alarm = new Alarm(AlarmKind.NoSpace, new Primitives.MemberId(7));
        foreach (var origin in raisers)
        {
            var request = new AlarmRequest
            {
                Action = AlarmAction.Activate,
                MemberID = 7,
                Alarm = AlarmType.Nospace,
            };
            if (origin != AlarmOrigin.Other)
                request.IsOfMemory = origin == AlarmOrigin.OwnMemory;
            _machine.Apply(CommandKind.Alarm, request);
        }

        _machine.Applier.Alarms.OriginOf(alarm).Should().Be(expected);
        _machine.Restart();
        _machine.Applier.Alarms.OriginOf(alarm).Should().Be(expected);
    }

    [Fact]
    public void UnknownAction_IsAnUnknownMethod() =>
        _machine.Alarm((AlarmAction)5, 1, AlarmType.Nospace).Error.Should().Be(EtcdErrors.UnknownMethod);

    private IEnumerable<(ulong Member, AlarmType Alarm)> Answer(AlarmAction action, ulong member, AlarmType alarm) =>
        AlarmResponse
            .Parser.ParseFrom(_machine.Alarm(action, member, alarm).Body.Span)
            .Alarms.Select(on => (on.MemberID, on.Alarm));
}
