using System.Net;
using System.Net.Sockets;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Floods the client and peer ports with connections that never finish their TLS handshake. Callers with a certificate
/// still connect. The stalled connections time out, and their cost is bounded.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class HandshakeFloodTests(ITestOutputHelper output)
{
    private const int OnEachPort = 500;

    /// <summary>
    /// How much the flood may add to the memory of a newly started member. The measured growth was 40 MiB.
    /// </summary>
    private const long GrownBytesMax = 256L << 20;

    /// <summary>The number of a member's descriptors that are not connections varies slightly.</summary>
    private const int OtherDescriptors = 20;

    /// <summary>The first bytes of a ClientHello: 512 bytes are announced, and nothing more comes.</summary>
    private static readonly byte[] _begun = [0x16, 3, 1, 2, 0, 1, 0, 1, 0xFC, 3, 3];

    [Fact]
    public async Task Handshakes_ThatNeverEnd_KeepNobodyOutAndAreClosed()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        var member = cluster.Members[0];
        var prng = new Random(1);
        await PutAsync(cluster);
        var before = ProcessFigures.Of(member.Process.Id);
        var connections = new List<Socket>();
        var during = before;
        try
        {
            foreach (var port in new[] { member.ClientPort, member.PeerPort })
            {
                for (var i = 0; i < OnEachPort; i++)
                {
                    var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                    connections.Add(socket);
                    var noise = new byte[1 + prng.Next(500)];
                    prng.NextBytes(noise);
                    byte[] said = (i % 3) switch
                    {
                        0 => [],
                        1 => _begun,
                        _ => noise,
                    };
                    try
                    {
                        await socket.ConnectAsync(IPAddress.Loopback, port);
                        await socket.SendAsync(said);
                    }
                    catch (SocketException)
                    {
                        // The member at once closes connections that send garbage, or that exceed the peer port's limit
                        // of handshakes.
                    }
                }

                // Measure the process after flooding each port. On a busy machine, the first port's stalled handshakes
                // time out while the second port is flooded.
                var now = ProcessFigures.Of(member.Process.Id);
                await PutAsync(cluster);
                // Measure again after the put, and keep the peak. Connections may wait in the kernel's accept queue,
                // but once the put has succeeded, the member has accepted the flood's earlier connections.
                during = new[] { during, now, ProcessFigures.Of(member.Process.Id) }.MaxBy(figures =>
                    figures.Descriptors
                );
            }

            during
                .Descriptors.Should()
                .BeGreaterThan(
                    before.Descriptors + (OnEachPort / 2),
                    $"{during.Descriptors} descriptors: the flood was none"
                );
            await UntilClosedAsync(member, before.Descriptors + OtherDescriptors);
            await PutAsync(cluster);
            var after = ProcessFigures.Of(member.Process.Id);
            output.WriteLine($"{before} {during} {after}");
            (Math.Max(during.ResidentBytes, after.ResidentBytes) - before.ResidentBytes)
                .Should()
                .BeInRange(long.MinValue, GrownBytesMax);
        }
        finally
        {
            connections.ForEach(socket => socket.Dispose());
        }
    }

    private static async Task PutAsync(ProcessCluster cluster)
    {
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [cluster.Url(cluster.Members[0])], Tls = cluster.ClientTls() }
        );
        await client.Kv.PutAsync("k", "v", cancellationToken: limit.Token);
    }

    private static Task UntilClosedAsync(ServerProcess member, int descriptors) =>
        Until.TrueAsync(
            () => ProcessFigures.Of(member.Process.Id).Descriptors <= descriptors,
            Timeouts.Longer,
            TimeSpan.FromMilliseconds(100)
        );
}
