using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A transaction rewrites values that the entries just before it make large. When the transaction is proposed, no
/// member has applied those entries yet.
/// </summary>
public sealed class GrowingValuesTests
{
    private const int Keys = 10;

    private readonly TestCluster _cluster = TestCluster.Found(3, seed: 1, static options =>
        options with
        {
            Entries = new() { TxnBytesMax = 10_000 },
        }
    );

    public GrowingValuesTests()
    {
        _cluster.Leader();
        _cluster.Run(TimeSpan.FromSeconds(1));
    }

    [Fact]
    public void LargeTxn_AtTheLeader_IsRefused()
    {
        var leader = _cluster.Leader();

        _cluster
            .Await(leader, PutAndRewrite(leader, valueBytes: 2000, further: 0))
            .Error.Should()
            .Be(KvStoreErrors.TxnBeyondMemory);

        leader.CurrentRevision.Value.Should().Be(1 + Keys);
    }

    [Fact]
    public void SmallTxn_AtTheLeader_Waits_AndSoDoLaterWrites()
    {
        var leader = _cluster.Leader();

        var rewrite = PutAndRewrite(leader, valueBytes: 10, further: 20_000);
        var later = leader.Put("later", "v");

        _cluster.AwaitOk(leader, rewrite);
        _cluster.AwaitOk(leader, later);
        leader.CurrentRevision.Value.Should().Be(1 + Keys + 3);
    }

    [Fact]
    public void Txns_FromAFollower_TheLeaderLogsTheFirstDrop()
    {
        var leader = _cluster.Leader();
        var follower = _cluster.Members.First(member => member != leader);

        PutAndRewrite(follower, valueBytes: 2000, further: 0);
        Rewrite(follower);
        _cluster.AwaitOk(follower, follower.Put("later", "v"));

        leader
            .Traced.Where(static traced => traced.Kind == TraceKind.PeerFrameRefused)
            .Select(static traced => (traced.A, traced.Detail))
            .Should()
            .Equal((follower.Id.Value, "a transaction that writes too much for the smallest memory budget"));
    }

    [Theory]
    [InlineData(2000, 0)]
    [InlineData(100, 1)]
    public void Txn_FromAFollower_WaitsUntilTheValuesAreKnown(int valueBytes, int rewrites)
    {
        var follower = _cluster.Members.First(member => member != _cluster.Leader());

        var rewrite = PutAndRewrite(follower, valueBytes, further: 20_000);
        _cluster.AwaitOk(follower, follower.Put("later", "v"));

        (follower.Answers.TryGet(rewrite, out _), follower.CurrentRevision.Value)
            .Should()
            .Be((rewrites > 0, 1 + Keys + 2 + rewrites));
    }

    private static RequestId PutAndRewrite(TestMember member, int valueBytes, int further)
    {
        for (var key = 0; key < Keys; key++)
            member.Put($"k{key}", new string('v', valueBytes));
        if (further > 0)
            member.Put("other", new string('v', further));
        return Rewrite(member);
    }

    private static RequestId Rewrite(TestMember member)
    {
        var puts = Enumerable
            .Range(0, Keys)
            .Select(static key => new PutRequest { Key = ByteString.CopyFromUtf8($"k{key}"), IgnoreValue = true });
        return member.Propose(
            CommandKind.Txn,
            new TxnRequest { Success = { puts.Select(static put => new RequestOp { RequestPut = put }) } }.ToByteArray()
        );
    }
}
