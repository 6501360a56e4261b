using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The authentication token of all calls. The client logs in before its first call, and again when the server refuses
/// the token. If many calls are refused at once, one of them logs in and the others wait for it. Thread-safe.
/// </summary>
#pragma warning disable CA1001 // The semaphore holds no handle, and disposing it would strand its waiters.
internal sealed class AuthToken(GrpcChannel channel, KvClientOptions options)
#pragma warning restore CA1001
{
    /// <summary>The error of a call without a token and without a client certificate.</summary>
    public const string NoUser = "etcdserver: user name is empty";

    private const string NotEnabled = "etcdserver: authentication is not enabled";

    /// <summary>
    /// The error when users or roles changed after the call was checked. Clients with a certificate and no token get it
    /// too.
    /// </summary>
    private const string OldRevision = "etcdserver: revision of auth store is old";

    /// <summary>
    /// The errors that a new token fixes. Even writes are safe to retry after them: the server checks the token before
    /// proposing or, for OldRevision, applies the proposal without effect.
    /// </summary>
    private static readonly string[] _tokenErrors = ["etcdserver: invalid auth token", OldRevision, NoUser];

    /// <summary>
    /// Errors that logging in may fix if no token was sent. The server then used the name in the client's certificate,
    /// which may be unknown or have fewer permissions. Older etcd versions also deny permission to a watch without a
    /// user.
    /// </summary>
    private static readonly string[] _errorsWithoutToken =
    [
        "etcdserver: permission denied",
        "etcdserver: user name not found",
    ];

    private readonly SemaphoreSlim _fetching = new(1);
    private State _state = new(options.Token, IsFetched: options.Token is not null);

    public bool HasCredentials =>
        options.Token is null && !string.IsNullOrEmpty(options.User) && options.Password is not null;

    /// <summary>
    /// The current token. Null if the cluster does not need one, or if the client has no credentials.
    /// </summary>
    public ValueTask<string?> CurrentAsync(CancellationToken cancellationToken)
    {
        var state = Volatile.Read(ref _state);
        return state.IsFetched || !HasCredentials
            ? ValueTask.FromResult(state.Token)
            : new ValueTask<string?>(FetchAsync(state, cancellationToken));
    }

    /// <summary>
    /// Whether the call was refused because users or roles changed. This can recur while many users are changed.
    /// </summary>
    public static bool IsOldAuthRevision(string refusal) => refusal.Contains(OldRevision, StringComparison.Ordinal);

    /// <summary>
    /// Whether a refused call or watch may succeed if it is sent again, with a new token if the client has credentials.
    /// </summary>
    /// <param name="refusal">The server's error text.</param>
    /// <param name="sent">The refused token. Null if none was sent.</param>
    public bool MayRetryAfter(string refusal, string? sent) =>
        HasCredentials
            ? Contains(_tokenErrors, refusal) || (sent is null && Contains(_errorsWithoutToken, refusal))
            // A token from the options cannot be replaced.
            : options.Token is null && IsOldAuthRevision(refusal);

    /// <summary>
    /// Replaces a refused token, unless another call has already replaced it. Null without credentials.
    /// </summary>
    public Task<string?> RenewAsync(string? refused, CancellationToken cancellationToken)
    {
        var state = Volatile.Read(ref _state);
        return !HasCredentials || (state.IsFetched && state.Token != refused)
            ? Task.FromResult(state.Token)
            : FetchAsync(state, cancellationToken);
    }

    private static bool Contains(string[] texts, string refusal) =>
        Array.Exists(texts, text => refusal.Contains(text, StringComparison.Ordinal));

    private async Task<string?> FetchAsync(State seen, CancellationToken cancellationToken)
    {
        await _fetching.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (!ReferenceEquals(_state, seen))
                return _state.Token;
            var fetched = new State(
                await AuthenticateAsync(isLogIn: seen.Token is null, cancellationToken).ConfigureAwait(false),
                IsFetched: true
            );
            Volatile.Write(ref _state, fetched);
            return fetched.Token;
        }
        finally
        {
            _fetching.Release();
        }
    }

    private async Task<string?> AuthenticateAsync(bool isLogIn, CancellationToken cancellationToken)
    {
        var request = new AuthenticateRequest { Name = options.User, Password = options.Password };
        var call = new CallOptions { Timeout = options.CallTimeout, Repeat = RepeatRule.IfUnavailable };
        try
        {
            var answer = await channel
                .UnaryAsync(
                    "/etcdserverpb.Auth/Authenticate",
                    request,
                    AuthenticateResponse.Parser,
                    call,
                    cancellationToken
                )
                .ConfigureAwait(false);
            return answer.Token;
        }
        catch (GrpcException off) when (off.Message == NotEnabled)
        {
            // As in etcd's client, credentials for a cluster without authentication are not an error. If authentication
            // is turned on later, the server refuses a call without a token, and the client logs in.
            return null;
        }
        catch (GrpcException denied) when (isLogIn)
        {
            throw new GrpcException(denied.Status, denied.Trailers, denied)
            {
                IsOfLogIn = true,
                NeverSent = denied.NeverSent,
                Endpoint = denied.Endpoint,
            };
        }
    }

    private sealed record State(string? Token, bool IsFetched);
}
