namespace KvStore.Server;

internal static class GrpcProxyFlags
{
    public static readonly FlagSet Flags = new();

    // csharpier-ignore-start - a table: one row for each flag
    private static readonly FlagGroup _general = Flags.Group("Proxy");
    public static readonly AddressFlags Addresses = new(_general);
    public static readonly ServerFlag<string> Namespace = _general.Text("namespace", "", "Prefix to add to all keys. Clients do not see it.");
    public static readonly ServerFlag<string> AdvertiseClientUrl = _general.Text("advertise-client-url", "127.0.0.1:23790", "Address of the proxy in the member list. Empty: list the cluster's members.");
    public static readonly ServerFlag<string> ResolverPrefix = _general.Text("resolver-prefix", "", "Register the proxy under this key prefix. The member list shows all proxies with the same prefix.");
    public static readonly ServerFlag<long> ResolverTtl = _general.Int("resolver-ttl", "0", "Time to live of the registration, in seconds.");
    public static readonly ServerFlag<bool> Ordering = _general.Bool("experimental-serializable-ordering", "false", "Never answer a serializable read with a lower revision than an earlier read or write.");
    public static readonly ServerFlag<string> LeasingPrefix = _general.Text("experimental-leasing-prefix", "", "Prefix for the ownership of keys.", inert: "linearizable reads always go to a member");

    private static readonly FlagGroup _members = Flags.Group("Connections to members");
    public static readonly ServerFlag<string> CaCert = _members.Text("cacert", "", "CA file (PEM) to verify members. Empty: the system's CAs.");
    public static readonly ServerFlag<string> Cert = _members.Text("cert", "", "Certificate (PEM) that the proxy shows to members. It must have no common name.");
    public static readonly ServerFlag<string> Key = _members.Text("key", "", "Key (PEM) for --cert.");
    public static readonly ServerFlag<bool> SkipVerify = _members.Bool("insecure-skip-tls-verify", "false", "Unsafe: accept any certificate of a member.");
    public static readonly ServerFlag<TimeSpan> SyncInterval = _members.Duration("endpoints-auto-sync-interval", "0s", "How often to replace the endpoints by the members' client URLs. 0: never.");
    public static readonly ServerFlag<TimeSpan> DialKeepaliveTime = _members.Duration("dial-keepalive-time", "0s", "Ping a member after this time without data, at least 10s. 0: never.");
    public static readonly ServerFlag<TimeSpan> DialKeepaliveTimeout = _members.Duration("dial-keepalive-timeout", "20s", "Close the connection if a member does not answer a ping in this time.");
    public static readonly ServerFlag<bool> PermitWithoutStream = _members.Bool("permit-without-stream", "false", "Ping without open calls, too.", inert: "members close connections that ping without open calls");
    public static readonly ServerFlag<long> MaxSendBytes = _members.Int("max-send-bytes", "1572864", "Maximum size of a request to a member. 0: 2 MiB.");
    public static readonly ServerFlag<long> MaxRecvBytes = _members.Int("max-recv-bytes", "2147483647", "Maximum size of an answer of a member. 0: no limit.");

    /// <summary>
    /// The flags for client connections. A member has these flags too, so the proxy reads them with the member's code.
    /// </summary>
    public static readonly FlagGroup Clients = Flags.Group("Connections of clients");
    public static readonly ServerFlag<string> CertFile = Clients.Text("cert-file", "", "Certificate (PEM) that the proxy shows to clients. Turns TLS on.");
    public static readonly ServerFlag<string> KeyFile = Clients.Text("key-file", "", "Key (PEM) for --cert-file.");
    public static readonly ServerFlag<string> TrustedCaFile = Clients.Text("trusted-ca-file", "", "CA file (PEM) for client certificates. Setting it makes client certificates required.");
    public static readonly ServerFlag<string> ClientCrlFile = Clients.Text("client-crl-file", "", "Revocation list for client certificates.");
    public static readonly ServerFlag<bool> AutoTls = Clients.Bool("auto-tls", "false", "Turn TLS on with a self-signed certificate.");
    public static readonly ServerFlag<string> DataDir = Clients.Text("data-dir", "default.proxy", "Directory for the self-signed certificate.");
    public static readonly ServerFlag<ulong> SelfSignedValidity = Clients.Uint("self-signed-cert-validity", "1", "How many years the self-signed certificate is valid.");
    public static readonly ServerFlag<string[]> ListenCipherSuites = Clients.List("listen-cipher-suites", "", "Cipher suites for TLS 1.2, separated by commas. Empty: the system's.");
    public static readonly ServerFlag<string> TlsMinVersion = Clients.Text("tls-min-version", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3.");
    public static readonly ServerFlag<string> TlsMaxVersion = Clients.Text("tls-max-version", "", "Maximum TLS version: TLS1.2 or TLS1.3. Empty: the newest.");
    public static readonly ServerFlag<TimeSpan> KeepaliveMinTime = Clients.Duration("grpc-keepalive-min-time", "5s", "Shortest time between a client's pings. Clients that ping more often are disconnected.");
    public static readonly ServerFlag<TimeSpan> KeepaliveInterval = Clients.Duration("grpc-keepalive-interval", "2h0m0s", "Ping a client after this time without data.");
    public static readonly ServerFlag<TimeSpan> KeepaliveTimeout = Clients.Duration("grpc-keepalive-timeout", "20s", "Close the connection if a client does not answer a ping in this time.");
    public static readonly ServerFlag<ulong> MaxStreams = Clients.Uint("max-concurrent-streams", "4294967295", "Maximum number of open calls on a connection. By default, or with 0, it follows from the memory.");

    private static readonly FlagGroup _monitoring = Flags.Group("Monitoring");
    public static readonly ServerFlag<string> MetricsAddr = _monitoring.Text("metrics-addr", "", "Further URL that serves only metrics and health, such as http://127.0.0.1:23791.");
    public static readonly ServerFlag<bool> Debug = _monitoring.Bool("debug", "false", "Log each connection and each call to a member.");
    public static readonly ServerFlag<bool> LogCalls = _monitoring.Bool("experimental-enable-grpc-logging", "false", "Log each call of a client, without its keys and values.");
    public static readonly ServerFlag<bool> EnablePprof = _monitoring.Bool("enable-pprof", "false", "Serve Go's profiles.", inert: "KvStore is not written in Go");
    // csharpier-ignore-end
}
