using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A request that one member accepts fits every later stage: peer messages, logs, batches and snapshots.
/// </summary>
public sealed class LargeRequestTests
{
    [Fact]
    public void LargestCommand_FitsIntoAFrame()
    {
        var command = new byte[1000];
        var largest = new LogEntry(
            new Term(ulong.MaxValue),
            new LogIndex(ulong.MaxValue),
            LogEntryKind.Command,
            command
        );
        var message = new RaftMessage
        {
            Kind = RaftMessageKind.Append,
            From = new MemberId(1),
            To = new MemberId(2),
            Term = largest.Term,
            Index = largest.Index,
            LogTerm = largest.Term,
            Commit = largest.Index,
            CommitTerm = largest.Term,
            HintIndex = largest.Index,
            Token = new ReadToken(ulong.MaxValue, ulong.MaxValue),
            Target = new MemberId(ulong.MaxValue),
            Entries = new[] { largest },
        };
        var frame = new PeerCodec(new ClusterId(1), message.From).Encode(message);
        frame.Length.Should().BeInRange(command.Length, command.Length + PeerCodec.AroundOneEntryBytesMax);
        RequestSizes
            .RequestBytesMax.Should()
            .BeInRange(0, RequestSizes.FrameBytesMax - PeerCodec.AroundOneEntryBytesMax);
    }

    [Fact]
    public void LargeCommand_WithoutALeader_WaitsAlone()
    {
        var held = new HeldProposals(countMax: 10, bytesMax: 100);
        held.TryHold(new HeldProposal(new RequestId(1), new byte[101], default)).Should().BeTrue();
        held.TryHold(new HeldProposal(new RequestId(2), new byte[1], default)).Should().BeFalse();
        held.Take();
        held.TryHold(new HeldProposal(new RequestId(2), new byte[1], default)).Should().BeTrue();
    }

    [Fact]
    public void RecordLongerThanAChunk_ArrivesWithTheSnapshot()
    {
        var cluster = TestCluster.Found(3, seed: 3, static options =>
            options with
            {
                CatchUpEntries = 5,
                CompactLogEvery = 5,
                FlushAfterEntries = 10,
                SnapshotChunkBytes = 64,
                SnapshotChunkBytesMax = 100,
            }
        );
        var leader = cluster.Leader();
        var late = cluster.Members.First(member => member != leader);
        late.Kill();
        for (var i = 0; i < 30; i++)
            cluster.AwaitOk(leader, leader.Put("k" + i, new string((char)('a' + i % 26), 37 * i)));
        late.Start();
        cluster.UntilConverged();
        late.Traced.Should().Contain(traced => traced.Kind == TraceKind.SnapshotInstalled);
        for (var i = 0; i < 30; i++)
            late.Get("k" + i).Should().Be(leader.Get("k" + i));
    }

    [Fact]
    public void KeysOfALease_MoreThanAnAnswerHolds_AreRefused()
    {
        var cluster = TestCluster.Found(1, seed: 4, static options =>
            options with
            {
                Applier = new ApplierOptions { ResponseBytesMax = 100 },
            }
        );
        var member = cluster.Leader();
        cluster.AwaitOk(member, member.Propose(CommandKind.LeaseGrant, [0x08, 60, 0x10, 7]));
        for (var i = 0; i < 3; i++)
        {
            cluster.AwaitOk(member, member.Put(new string((char)('a' + i), 40), "", lease: 7));
            var reply = cluster.Await(
                member,
                member.Call(
                    static (node, id) => node.TryAsk(id, new NodeRequest.TimeToLive(new LeaseId(7), WithKeys: true))
                )
            );
            reply.Error.Should().Be(i < 2 ? null : EtcdErrors.ResponseTooLarge);
        }
    }
}
