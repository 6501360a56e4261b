using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class LatePeerNetworkTests
{
    private static readonly MemberId _stays = new(1);
    private static readonly MemberId _leaves = new(2);
    private readonly LatePeerNetwork _late = new();
    private readonly Recorded _real = new();

    /// <summary>
    /// A restarting member learns which peers were removed before its peer transport exists. The transport must be told
    /// later, so that it refuses those peers (C1 in testing/failures.md).
    /// </summary>
    [Fact]
    public void PeerChanges_BeforeAttach_AreReplayed()
    {
        _late.SetPeer(_stays, ["http://a:1"]);
        _late.SetPeer(_leaves, ["http://b:1"]);
        _late.RemovePeer(_leaves);
        _late.Attach(_real);
        _real.Said.Should().Equal($"set {_stays}", $"remove {_leaves}");
    }

    [Fact]
    public void PeerChanges_AfterAttach_AreForwarded()
    {
        _late.TrySend(_stays, PeerChannel.Control, default).Should().BeFalse();
        _late.Attach(_real);
        _late.TrySend(_stays, PeerChannel.Control, default).Should().BeTrue();
        _late.RemovePeer(_leaves);
        _late.SetPeer(_leaves, ["http://b:1"]);
        _real.Said.Should().Equal($"remove {_leaves}", $"set {_leaves}");
    }

    private sealed class Recorded : IPeerNetwork
    {
        public List<string> Said { get; } = [];

        public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame) => true;

        public void SetPeer(MemberId member, IReadOnlyList<string> urls) => Said.Add($"set {member}");

        public void RemovePeer(MemberId member) => Said.Add($"remove {member}");
    }
}
