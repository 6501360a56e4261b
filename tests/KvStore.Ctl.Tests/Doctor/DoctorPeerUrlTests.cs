using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class DoctorPeerUrlTests
{
    private const string Ignored = $"{Open},{Slow},EvenVoters";

    [Fact]
    public async Task PeerPort_ThatIsClosed_IsNamedUntilItOpens()
    {
        using var cluster = await ProcessCluster.MakeAsync(new() { Members = 2, HasLinks = true });
        var open = cluster.Members[0];
        var closed = cluster.Members[1];
        var link = cluster.LinkOf(closed);
        link.Set(LinkFault.Resets);
        open.Start();
        closed.Start();

        var found = await UntilAsync(["PeerUrlUnreachable"], open.Endpoint, Ignored);
        found
            .TextOf("PeerUrlUnreachable")
            .Should()
            .StartWith($"m2: m1 cannot connect to its peer URL http://{link.Endpoint}");

        link.Set(LinkFault.None);
        await UntilAsync([], open.Endpoint, Ignored);
    }
}
