using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the batching of Raft proposals while the thread pool has a backlog. The test stands in for the pool: it sets
/// the number of waiting work items, and runs the queued items itself.
/// </summary>
public sealed class ProposalGroupsTests : IDisposable
{
    private readonly PendingCalls _calls = new(new ApiOptions { Time = TimeProvider.System });
    private readonly RequestIds _ids = new(new MemberId(7), entropy: 1);
    private readonly Queue<IThreadPoolWorkItem> _queued = [];
    private readonly List<int> _sizes = [];
    private readonly InstantNode _node;
    private readonly ProposalGroups _groups;
    private long _waiting = ProposalGroups.WaitingWorkMin;

    public ProposalGroupsTests()
    {
        _node = new InstantNode(_calls) { OnGroup = group => _sizes.Add(group.Length) };
        _groups = new ProposalGroups(_node, _calls, () => _waiting, _queued.Enqueue);
    }

    public void Dispose()
    {
        _node.Dispose();
        _calls.Dispose();
    }

    [Fact]
    public void Propose_WhileLittleWorkWaits_IsNotDelayed()
    {
        _waiting = ProposalGroups.WaitingWorkMin - 1;
        Put(_groups).IsCompletedSuccessfully.Should().BeTrue();
        _queued.Should().BeEmpty();
        _sizes.Should().BeEmpty();
    }

    [Fact]
    public async Task Propose_WhileWorkWaits_LeavesInOrderAfterThatWork()
    {
        var first = Put(_groups);
        _waiting = 0;
        Task<Reply>[] puts = [first, Put(_groups), Put(_groups)];
        _node.Proposals.Should().Be(0);
        _queued.Should().ContainSingle().Which.Execute();
        _sizes.Should().Equal(3);
        (await Task.WhenAll(puts)).Select(reply => reply.Revision.Value).Should().Equal(2, 3, 4);
        Put(_groups).IsCompletedSuccessfully.Should().BeTrue("no group is open any more");
    }

    /// <summary>Simulates a sending thread that is preempted before its group of proposals reaches the node.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(ProposalGroups.BytesMax)]
    public async Task Propose_WhileAGroupIsOnItsWay_DoesNotOvertakeIt(int valueBytes)
    {
        List<Task<Reply>> puts = [Put(_groups)];
        _waiting = 0;
        _node.OnGroup = _ =>
        {
            _node.OnGroup = null;
            puts.Add(Put(_groups, valueBytes));
        };
        while (_queued.TryDequeue(out var work))
            work.Execute();
        (await Task.WhenAll(puts)).Select(reply => reply.Revision.Value).Should().Equal(2, 3);
    }

    [Theory]
    [InlineData(1, ProposalGroups.CommandsMax)]
    [InlineData(ProposalGroups.BytesMax / 2, 2)]
    [InlineData(ProposalGroups.BytesMax, 1)]
    public void Group_ThatIsFull_LeavesAtOnce(int valueBytes, int full)
    {
        for (var i = 0; i < full; i++)
            _ = Put(_groups, valueBytes);
        _sizes.Should().Equal(full);
        _ = Put(_groups);
        _queued.Should().ContainSingle().Which.Execute();
        _sizes.Should().Equal(full, 1);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(ProposalGroups.WaitingWorkMin)]
    public async Task Propose_ToAnOverloadedNode_RefusesEveryCall(int waiting)
    {
        _waiting = waiting;
        _node.IsFull = true;
        Task<Reply>[] puts = [Put(_groups), Put(_groups)];
        while (_queued.TryDequeue(out var work))
            work.Execute();
        (await Task.WhenAll(puts))
            .Select(reply => reply.Error)
            .Should()
            .Equal(EtcdErrors.TooManyRequests, EtcdErrors.TooManyRequests);
    }

    [Fact]
    public async Task Propose_AfterAGroupFoundNoMemory_GoesOn()
    {
        _node.OnGroup = static _ => throw new InsufficientMemoryException();
        var lost = Put(_groups, ProposalGroups.BytesMax);
        _node.OnGroup = null;
        var next = Put(_groups);
        _queued.Dequeue().Execute();
        (await next).Revision.Value.Should().Be(2);
        lost.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public async Task Propose_FromManyThreadsOfThePool_AppliesEachCommandOnce()
    {
        const int count = 5_000;
        _node.OnGroup = null;
        var groups = new ProposalGroups(_node, _calls, static () => ThreadPool.PendingWorkItemCount);
        var replies = await Task.WhenAll(Enumerable.Range(0, count).Select(_ => Task.Run(() => Put(groups))));
        replies
            .Select(reply => reply.Revision.Value)
            .Order()
            .Should()
            .Equal(Enumerable.Range(2, count).Select(revision => (long)revision));
        _node.Proposals.Should().Be(count);
    }

    private Task<Reply> Put(ProposalGroups groups, int valueBytes = 1)
    {
        var id = _ids.Next();
        var command = new ByteWriter();
        var put = new PutRequest
        {
            Key = ByteString.CopyFromUtf8("k"),
            Value = ByteString.CopyFrom(new byte[valueBytes]),
        };
        CommandWriter.Write(command, id, default, CommandKind.Put, put.ToByteArray());
        var reply = _calls.Begin(id);
        groups.Propose(new Proposal(id, command.WrittenMemory));
        return reply.AsTask();
    }
}
