using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests requests whose cost grows with the store, such as hashes. Such a request must cause no work while it is
/// queued, or after its caller has gone.
/// </summary>
public sealed class AbandonedWorkTests
{
    private const int Versions = 100;
    private const int HashesMax = 20;

    private readonly HashSet<RequestId> _gone = [];
    private readonly TestCluster _cluster;
    private readonly TestMember _member;

    public AbandonedWorkTests()
    {
        _cluster = TestCluster.Found(1, seed: 7, options =>
            options with
            {
                HashRevisionsMax = 1,
                WaitingHashesMax = HashesMax,
                Applier = options.Applier with { IsAwaitedHere = request => !_gone.Contains(request) },
            }
        );
        _member = _cluster.Leader();
        for (var i = 0; i < Versions; i++)
            _cluster.AwaitOk(_member, _member.Put("a", "1"));
    }

    [Fact]
    public void Hashes_WhoseCallersHaveGone_AreNotFinished()
    {
        var hashes = Ask(3);
        _cluster.Until(() => _member.Answers.Prolonged.IsSupersetOf(hashes), "all hashes wait");

        _gone.UnionWith(hashes[..2]);

        _cluster.AwaitOk(_member, hashes[2]);
        hashes[..2].Should().NotContain(hash => IsAnswered(hash));
        _cluster.AwaitOk(_member, Compact());
    }

    [Fact]
    public void Hash_ThatWaits_KeepsNoCompactedVersions()
    {
        var hashes = Ask(HashesMax);

        _cluster.AwaitOk(_member, Compact());

        HashKVResponse
            .Parser.ParseFrom(_cluster.AwaitOk(_member, hashes[^1]).Body.Span)
            .CompactRevision.Should()
            .Be(Versions);
    }

    [Fact]
    public void Hash_BeyondTheLimit_IsRefused()
    {
        var hashes = Ask(HashesMax + 2);

        _cluster.Await(_member, hashes[^1]).Error.Should().Be(EtcdErrors.TooManyRequests);
        _cluster.AwaitOk(_member, hashes[HashesMax - 1]);
    }

    [Fact]
    public void Hashes_WhoseCallersHaveGone_FreeTheirSlots()
    {
        var hashes = Ask(HashesMax + 2);
        _gone.UnionWith(hashes[1..]);

        _cluster.AwaitOk(_member, Ask(1)[0]);
    }

    [Fact]
    public void Copy_WhoseCallerHasGone_IsNotMade()
    {
        var copy = new StoreCopy();
        _member.Call((node, id) => _gone.Add(id) && node.TryAsk(id, new NodeRequest.CopyStore(copy)));

        _cluster.AwaitOk(_member, Ask(1)[0]);

        copy.Store.Should().BeNull();
    }

    [Fact]
    public void ListOfLeases_WhoseCallerHasGone_IsNotBuilt()
    {
        var gone = _member.Call((node, id) => _gone.Add(id) && node.TryAsk(id, new NodeRequest.ListLeases()));

        _cluster.AwaitOk(_member, _member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.ListLeases())));

        IsAnswered(gone).Should().BeFalse();
    }

    private RequestId[] Ask(int count) =>
        [
            .. Enumerable
                .Range(0, count)
                .Select(_ => _member.Call(static (node, id) => node.TryAsk(id, new NodeRequest.HashKv(Revision.Zero)))),
        ];

    private bool IsAnswered(RequestId request) => _member.Answers.TryGet(request, out _);

    private RequestId Compact() =>
        _member.Propose(
            CommandKind.Compaction,
            new CompactionRequest { Revision = Versions, Physical = true }.ToByteArray()
        );
}
