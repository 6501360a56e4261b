using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>DAMAGE-2: work that only reads fails without ending the member.</summary>
public sealed class DamagedReadTests
{
    private static readonly ByteString _damagedKey = ByteString.CopyFromUtf8("key7");

    private readonly DamageScene _scene = new(members: 1);

    public DamagedReadTests() => DamageValue(Member, key: 7);

    private TestMember Member => _scene.Patient;

    [Fact]
    public void Hash_Fails()
    {
        var hash = Member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)));

        ErrorOf(hash).Should().Be(KvStoreErrors.StoreUnreadable);
    }

    [Fact]
    public void Put_ThatWantsTheDamagedValueBack_IsAppliedWithoutIt()
    {
        var put = new PutRequest
        {
            Key = _damagedKey,
            Value = ByteString.CopyFromUtf8("new"),
            PrevKv = true,
        };

        ErrorOf(Member.Propose(CommandKind.Put, put.ToByteArray()))
            .Should()
            .Be(KvStoreErrors.AppliedWithUnreadableResponse);
        Member.Get("key7").Should().Be("new");
    }

    [Fact]
    public void Txn_WhoseBranchOnlyReadsTheDamagedValue_IsRefused()
    {
        var txn = new TxnRequest
        {
            Success = { new RequestOp { RequestRange = new RangeRequest { Key = _damagedKey } } },
            Failure = { new RequestOp { RequestPut = new PutRequest { Key = _damagedKey } } },
        };

        ErrorOf(Member.Propose(CommandKind.Txn, txn.ToByteArray())).Should().Be(KvStoreErrors.StoreUnreadable);
    }

    [Fact]
    public void Digest_WhoseSampleHasTheDamagedValue_IsDropped_AndNotRestartedForEver()
    {
        var restart = new Command { MemberAttributes = new MemberAttributes { RestartsDigest = true } };

        Member.Call((node, _) => node.TryPropose(RequestId.None, restart.ToByteArray()));

        ErrorOf(Member.Put("after", "value")).Should().BeNull();
        Member.Node!.Applied.Digest.Should().BeEmpty();
        // A member asks for a digest only if it has had none since its start, so wait for a flush of the store.
        _scene.Cluster.Run(TimeSpan.FromMinutes(1));
        Member.Kill();
        Member.Start();
        _scene.Cluster.Run(TimeSpan.FromSeconds(30));
        var last = Member.Status.LastIndex;
        _scene.Cluster.Run(TimeSpan.FromSeconds(30));
        Member.Status.LastIndex.Should().Be(last);
    }

    /// <summary>Also checks that the member has noticed the damage, and still takes writes.</summary>
    private EtcdError? ErrorOf(RequestId request)
    {
        var error = _scene.Cluster.Await(Member, request).Error;
        _scene.Write("later", count: 1);
        Member.Node!.Damage.Should().NotBeNull();
        return error;
    }
}
