using KvStore.Grpc.Server;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

/// <summary>A transport with its listener and an inbox, without a node behind it.</summary>
internal sealed class Member : IAsyncDisposable
{
    private int _calledBackStreams;

    private Member(PeerNetwork network) => Network = network;

    public static readonly ClusterId Cluster = new(0xC1);

    public PeerNetwork Network { get; }

    public RecordingLogger Log => (RecordingLogger)Network.Options.Logger;

    public RecordingInbox Inbox { get; } = new();

    public GrpcHost Host { get; private set; } = null!;

    /// <summary>
    /// The number of open streams that peers have dialled because this member asked them to call back.
    /// </summary>
    public int CalledBackStreams => Volatile.Read(ref _calledBackStreams);

    public MemberId Id => Network.Options.Self;

    public IReadOnlyList<string> Urls => [Network.Options.Tls is null ? Host.Endpoint : Host.TlsEndpoint];

    public static async Task<Member> StartAsync(
        ulong id,
        PeerEvents? events = null,
        Func<PeerTransportOptions, PeerTransportOptions>? change = null,
        TlsServerOptions? tls = null,
        int port = 0
    )
    {
        var options = new PeerTransportOptions
        {
            Cluster = Cluster,
            Self = new MemberId(id),
            Seed = id,
            Logger = new RecordingLogger(),
            ReconnectFirst = TimeSpan.FromMilliseconds(10),
            ReconnectMax = TimeSpan.FromMilliseconds(50),
        };
        var member = new Member(new PeerNetwork(change?.Invoke(options) ?? options, events));
        member.Host = await member.ListenAtAsync(port, tls);
        return member;
    }

    public Task<GrpcHost> ListenAtAsync(int port, TlsServerOptions? tls = null) =>
        GrpcHost.StartAsync(
            Network.Register,
            Network.MiddlewareOptions(new GrpcMiddlewareOptions()),
            tls: tls,
            port: port,
            rest: async http =>
            {
                var counted = PeerHandshake.TryReadChannel(http.Request.Headers[PeerHandshake.CallBackHeader], out _)
                    ? 1
                    : 0;
                Interlocked.Add(ref _calledBackStreams, counted);
                await Network.ReceiveAsync(http, CancellationToken.None);
                Interlocked.Add(ref _calledBackStreams, -counted);
            }
        );

    public void Meet(Member other) => Network.SetPeer(other.Id, other.Urls);

    public void Start() => Network.Start(Inbox);

    /// <summary>
    /// Waits for the connection, and then sends the frame. A frame that is sent earlier may be dropped.
    /// </summary>
    public async Task SendUntilTakenAsync(Member to, PeerChannel channel, byte[] frame)
    {
        while (Network.ConnectedFor(to.Id) is null)
            await Task.Yield();
        Network.TrySend(to.Id, channel, frame).Should().BeTrue();
    }

    public async ValueTask DisposeAsync()
    {
        await Network.DisposeAsync();
        await Host.DisposeAsync();
    }
}
