using KvStore.Grpc;

namespace KvStore.Client;

/// <summary>
/// A client of a KvStore or etcd cluster. It sends each request to an available endpoint. Errors are
/// <see cref="GrpcException"/> with etcd's text. Thread-safe: use one client for the whole process. Dispose it to close
/// the connections.
/// </summary>
/// <remarks>
/// Reads are retried while members are unavailable. A write is retried only if it was certainly never sent, or was
/// refused without effect, so it is never applied twice. After the code unavailable or deadline exceeded, the write may
/// or may not be applied, also later. Any other code proves that it was not. With
/// <see cref="KvClientOptions.WriteOncePrefix"/>, the client finds out what became of such a write.
/// </remarks>
public sealed class KvClient : IKvClient
{
    /// <summary>The name of the client's log category, `ActivitySource` and `Meter`.</summary>
    public const string TelemetryName = "KvStore.Client";

    private readonly CallSender _sender;
    private readonly KeyPrefix _prefix;
    private readonly bool _isView;

    /// <summary>
    /// Creates a client for these endpoints, or for one connection string (<see cref="KvClientOptions.Parse"/>). It
    /// uses TLS only for endpoints with https.
    /// </summary>
    public KvClient(params string[] endpoints)
        : this(OptionsOf(endpoints)) { }

    /// <summary>Creates a client with these options. It connects with the first call.</summary>
    /// <exception cref="ArgumentException">There is no endpoint, or one is invalid.</exception>
    public KvClient(KvClientOptions options)
        : this(new CallSender(options), KeyPrefix.None, isView: false) { }

    private KvClient(CallSender sender, KeyPrefix prefix, bool isView)
    {
        _sender = sender;
        _prefix = prefix;
        _isView = isView;
        Kv = new KvCalls(sender, prefix);
        Watch = new WatchCalls(sender, prefix);
        Lease = new LeaseCalls(sender, prefix);
        Cluster = new ClusterCalls(sender);
        Maintenance = new MaintenanceCalls(sender);
        Auth = new AuthCalls(sender);
        Limits = new LimitCalls(sender);
        Lock = new LockCalls(sender, prefix);
        Election = new ElectionCalls(sender, prefix);
    }

    /// <summary>Keys and values.</summary>
    public KvCalls Kv { get; }

    /// <summary>Watches of keys.</summary>
    public WatchCalls Watch { get; }

    /// <summary>Leases. For a lease that lives as long as its owner, use a <see cref="Session"/>.</summary>
    public LeaseCalls Lease { get; }

    /// <summary>The members of the cluster.</summary>
    public ClusterCalls Cluster { get; }

    /// <summary>Maintenance of the cluster or of a single member.</summary>
    public MaintenanceCalls Maintenance { get; }

    /// <summary>Users, roles and permissions.</summary>
    public AuthCalls Auth { get; }

    /// <summary>Limits by prefix, which etcd does not have.</summary>
    public LimitCalls Limits { get; }

    internal SettingCalls Settings => new(_sender);

    /// <summary>
    /// The server's Lock service, in which a member waits on behalf of the client. In contrast, <see cref="Locks"/>
    /// runs in the client, and so keeps waiting if that member fails.
    /// </summary>
    public LockCalls Lock { get; }

    /// <summary>
    /// The server's Election service, in which a member waits on behalf of the client. In contrast,
    /// <see cref="Elections"/> runs in the client, and so keeps waiting if that member fails.
    /// </summary>
    public ElectionCalls Election { get; }

    /// <summary>The options of the client.</summary>
    public KvClientOptions Options => _sender.Options;

    internal Telemetry Telemetry => _sender.Telemetry;

    internal CallSender Sender => _sender;

    IKvCalls IKvClient.Kv => Kv;

    IWatchCalls IKvClient.Watch => Watch;

    ILeaseCalls IKvClient.Lease => Lease;

    IClusterCalls IKvClient.Cluster => Cluster;

    IMaintenanceCalls IKvClient.Maintenance => Maintenance;

    IAuthCalls IKvClient.Auth => Auth;

    /// <summary>
    /// Returns a view of the keys with a prefix. The view adds the prefix to every key that it sends, and removes it
    /// from every key that it receives. This includes watches, locks and elections. Revisions, leases and members are
    /// those of the whole cluster. The view uses this client's connections and does not have to be disposed.
    /// </summary>
    public KvClient WithPrefix(KvBytes prefix) => new(_sender, _prefix.Then(prefix.ToByteString()), isView: true);

    /// <inheritdoc cref="Session.OpenAsync" />
    public Task<Session> OpenSessionAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default) =>
        Session.OpenAsync(this, timeToLive, cancellationToken);

    /// <summary>
    /// Closes the connections. New calls, watches, other streams and waits for locks or elections end with
    /// <see cref="ObjectDisposedException"/>. Open sessions are lost. Other calls that were already sent still get
    /// their answer. Does nothing for a view.
    /// </summary>
    public void Dispose()
    {
        if (!_isView)
            _sender.Dispose();
    }

    IKvClient IKvClient.WithPrefix(KvBytes prefix) => WithPrefix(prefix);

    async Task<IKvSession> IKvClient.OpenSessionAsync(TimeSpan timeToLive, CancellationToken cancellationToken) =>
        await OpenSessionAsync(timeToLive, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock> IKvClient.LockAsync(KvBytes name, TimeSpan timeToLive, CancellationToken cancellationToken) =>
        await Locks.LockAsync(this, name, timeToLive, cancellationToken).ConfigureAwait(false);

    Task<KvEntry?> IKvClient.LeaderAsync(KvBytes election, CancellationToken cancellationToken) =>
        Elections.LeaderAsync(this, election, cancellationToken);

    IAsyncEnumerable<KvEntry?> IKvClient.ObserveLeaderAsync(KvBytes election, CancellationToken cancellationToken) =>
        Elections.ObserveLeaderAsync(this, election, cancellationToken);

    private static KvClientOptions OptionsOf(string[] endpoints) =>
        endpoints is [{ } text] && ConnectionString.IsMoreThanAnEndpoint(text)
            ? ConnectionString.Parse(text)
            : new KvClientOptions { Endpoints = endpoints };
}
