using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Identifies callers by their token, or without a token by their certificate. Authorization comes later. A write is
/// authorized when it is applied, in order with the changes of users and roles. A read is authorized against the state
/// that it reads.
/// </summary>
internal sealed class CallerIdentity(
    IKvNode node,
    CallerSecurity security,
    ApiOptions options,
    Func<GrpcCall, ValueTask<Reply>> untilCurrent
)
{
    private const string TokenHeader = "token";

    // The name of the token's header in HTTP, which the JSON gateway passes on.
    private const string AuthorizationHeader = "authorization";
    private const string BearerPrefix = "Bearer ";

    // Marks calls from etcd's gateway and our gRPC proxy, whose certificates are not the caller's (CVE-2018-16886).
    private const string GatewayHeader = "grpcgateway-accept";

    // Anyone who reaches the port can guess passwords, and must not flood the log with that.
    private readonly LogThrottle _refusals = new(options.Time);

    private readonly ConditionalWeakTable<X509Certificate2, string> _names = [];

    public AuthTable Table => node.Auth;

    public CallerSecurity Security => security;

    /// <summary>
    /// False if this member may not have received the token yet. Then call <see cref="IdentifyAsync"/>.
    /// </summary>
    public bool TryIdentify(GrpcCall call, out Identity identity)
    {
        var table = node.Auth;
        if (!table.IsEnabled)
        {
            identity = new Identity(table, Caller.None, Error: null);
            return true;
        }

        if (call.Outer is EtcdCall { NestedUser: { } user })
        {
            identity = new Identity(table, new Caller(user, table.Revision), Error: null);
            EtcdCall.Of(call).User = user;
            return true;
        }

        if (TokenOf(call) is not { } token)
        {
            identity = new Identity(table, ByCertificate(call, table), Error: null);
            EtcdCall.Of(call).User = identity.Caller.User;
            return true;
        }

        // Read the applied index before looking up the token. Otherwise a token assigned in between would count as
        // unknown.
        var applied = node.Status.AppliedIndex;
        if (security.Tokens.TryIdentify(token, table.Revision, out var caller))
        {
            identity = new Identity(table, caller, Error: null);
            EtcdCall.Of(call).User = caller.User;
            return true;
        }

        identity = Refused(table);
        var mayComeYet = security.Tokens.TryGetIndex(token, out var index) && index > applied;
        if (!mayComeYet)
            LogRefusal("", AuthRefusalReason.InvalidToken);
        return !mayComeYet;
    }

    /// <summary>
    /// As <see cref="TryIdentify"/>, but waits until this member has applied everything that was committed before the
    /// call.
    /// </summary>
    public ValueTask<Identity> IdentifyAsync(GrpcCall call) =>
        TryIdentify(call, out var identity) ? new ValueTask<Identity>(identity) : IdentifyLaterAsync(call);

    /// <summary>Null if the caller has the root role or authentication is off.</summary>
    public async ValueTask<EtcdError?> CheckRootAsync(GrpcCall call) =>
        (await IdentifyAsync(call).ConfigureAwait(false)).CheckRoot();

    /// <summary>Null if the caller is an authenticated user or authentication is off.</summary>
    public async ValueTask<EtcdError?> CheckKnownAsync(GrpcCall call) =>
        (await IdentifyAsync(call).ConfigureAwait(false)).CheckKnown();

    /// <summary>
    /// The user's name for reports, even if the call was refused before identification. Does not log invalid
    /// credentials.
    /// </summary>
    public string? UserOf(GrpcCall call)
    {
        var known = EtcdCall.Of(call).User;
        if (known is not null || node.Auth is not { IsEnabled: true } table)
            return known;
        if (TokenOf(call) is not { } token)
            return CertifiedUser(call);
        return security.Tokens.TryIdentify(token, table.Revision, out var caller) ? caller.User : null;
    }

    /// <summary>The common name; empty if there is none.</summary>
    public string NameOf(X509Certificate2 certificate) =>
        _names.GetValue(certificate, static known => CertificateNames.CommonName(known) ?? "");

    private static Identity Refused(AuthTable table) => new(table, Caller.None, EtcdErrors.InvalidAuthToken);

    private async ValueTask<Identity> IdentifyLaterAsync(GrpcCall call)
    {
        if ((await untilCurrent(call).ConfigureAwait(false)).Error is { } error)
            return new Identity(node.Auth, Caller.None, error);
        return TryIdentify(call, out var identity) ? identity : Refused(node.Auth);
    }

    private static string? TokenOf(GrpcCall call)
    {
        var header = call.Header(TokenHeader) ?? call.Header(AuthorizationHeader);
        return header is not null && header.StartsWith(BearerPrefix, StringComparison.Ordinal)
            ? header[BearerPrefix.Length..]
            : header;
    }

    /// <summary>Logs a refused login. The user is empty if not known. Never log a password or a token.</summary>
    public void LogRefusal(string user, AuthRefusalReason reason)
    {
        if (_refusals.ShouldLog(out var refused))
            options.Logger.Warn(
                "invalid authentication was requested",
                ("user", user),
                ("reason", reason.ToString()),
                ("refused", refused)
            );
    }

    private Caller ByCertificate(GrpcCall call, AuthTable table)
    {
        if (OwnCertificateOf(call) is not { } certificate)
            return Caller.None;
        if (WebPages.HaveSent(call))
        {
            LogRefusal(NameOf(certificate), AuthRefusalReason.CertificateFromWebPage);
            return Caller.None;
        }

        var name = NameOf(certificate);
        if (name.Length == 0)
            LogRefusal("", AuthRefusalReason.CertificateWithoutName);
        return new Caller(name, table.Revision);
    }

    private string? CertifiedUser(GrpcCall call) =>
        OwnCertificateOf(call) is { } certificate && !WebPages.HaveSent(call) ? NameOf(certificate) : null;

    /// <summary>
    /// The connection's certificate. Null if certificates name no users, or if it is that of a proxy.
    /// </summary>
    private X509Certificate2? OwnCertificateOf(GrpcCall call) =>
        security.UsesCertificates && call.Header(GatewayHeader) is null ? call.PeerCertificate : null;
}

/// <summary>The caller and the auth state that identified it, or the error.</summary>
internal readonly record struct Identity(AuthTable Table, Caller Caller, EtcdError? Error)
{
    public KeyAccess Access => Table.AccessOf(Caller);

    public EtcdError? CheckRoot() => Error ?? Table.CheckRoot(Caller);

    public EtcdError? CheckKnown() => Error ?? Table.CheckKnown(Caller);
}
