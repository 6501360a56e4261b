using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// An older release tells a peer that the peer was removed, even if only a disaster recovery dropped it from the member
/// list. The peer may have the only copy of some writes, so it must advise keeping its data.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class OlderReleaseRemovalTests
{
    private static readonly byte[] _refusal =
    [
        .. "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\ngrpc-status: 7\r\n"u8,
        .. "grpc-message: the member has been permanently removed from the cluster\r\n\r\n"u8,
    ];

    [Fact]
    public async Task Member_WhoseOnlyPeerSaysRemoved_Stops_AndAdvisesKeepingItsData()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 2 });
        var member = cluster.Members[0];
        var peer = cluster.Members[1];
        await peer.KillAsync();
        using var olderRelease = new TcpListener(IPAddress.Loopback, peer.PeerPort);
        olderRelease.Start();
        using var ending = new CancellationTokenSource();
        var refusing = RefuseAllAsync(olderRelease, ending.Token);

        await member.Process.WaitForExitAsync(TimeSpan.FromMinutes(1));
        await ending.CancelAsync();
        await refusing.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );

        member.Process.Errors.Should().Contain("keep its data directory").And.NotContain("to use it again");
        member.Process.Errors.Should().Contain("or was recovered or forced into a new cluster");
    }

    private static async Task RefuseAllAsync(TcpListener listener, CancellationToken ending)
    {
        while (true)
            _ = RefuseAsync(await listener.AcceptSocketAsync(ending), ending);
    }

    private static async Task RefuseAsync(Socket accepted, CancellationToken ending)
    {
        await using var stream = new NetworkStream(accepted, ownsSocket: true);
        using var request = new StreamReader(stream);
        string? header;
        do
        {
            header = await request.ReadLineAsync(ending);
        } while (header is { Length: > 0 });

        await stream.WriteAsync(_refusal, ending);
    }
}
