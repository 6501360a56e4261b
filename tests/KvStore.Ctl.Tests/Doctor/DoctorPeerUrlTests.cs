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
        using var folder = new TestFolder();
        var plain = ServerProcess.Cluster(Checkout.Server, folder.Path, 2, "http", static _ => []);
        await using var link = new FaultyLink(plain[1].PeerPort);
        var initial = $"--initial-cluster=m1=http://127.0.0.1:{plain[0].PeerPort},m2=http://{link.Endpoint}";
        using var open = plain[0].With(initial);
        using var closed = plain[1].With(initial, $"--initial-advertise-peer-urls=http://{link.Endpoint}");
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
