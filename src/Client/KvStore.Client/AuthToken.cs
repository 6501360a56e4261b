using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The authentication token of all calls. The client logs in before its first call, and again when the server refuses
/// the token. Concurrent callers share one login and its failure. Thread-safe.
/// </summary>
internal sealed class AuthToken(CallSender sender)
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

    /// <summary>
    /// The first backoff after a secret was refused or could not be obtained. Each check of a password costs a member
    /// tens of milliseconds of processor time.
    /// </summary>
    private static readonly TimeSpan _refusalBackoff = TimeSpan.FromMilliseconds(250);

    private readonly KvClientOptions _options = sender.Options;
    private readonly Lock _lock = new();
    private State _state = new(sender.Options.TokenProvider is null ? sender.Options.Token : null, IsFetched: false);

    // The running login, or a refused one whose result callers get until its backoff has passed.
    private Task<Outcome>? _login;
    private int _refusals;

    /// <summary>True if the client can get a new token.</summary>
    public bool HasCredentials =>
        _options.TokenProvider is not null
        || (
            _options is { Token: null, User.Length: > 0 }
            && (_options.Password is not null || _options.PasswordProvider is not null)
        );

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
            : _options.Token is null && IsOldAuthRevision(refusal);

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
        sender.ThrowIfDisposed();
        Task<Outcome> login;
        lock (_lock)
        {
            if (!ReferenceEquals(_state, seen))
                return _state.Token;
            if (_login is null || (_login.IsCompleted && !IsBackingOff(_login)))
                _login = Task.Run(() => LogInAsync(seen), CancellationToken.None);
            login = _login;
        }

        // A caller that gives up leaves the login running for the other callers.
        await ((Task)login.WaitAsync(cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        sender.ThrowIfDisposed();
        if (!login.IsCompleted)
            throw Canceled(cancellationToken);
        var outcome = await login.ConfigureAwait(false);
        if (outcome.Failure is not { } failure)
            return outcome.Token;
        // Each caller gets its own exception, because throwing changes an exception's stack trace.
        throw new GrpcException(failure.Status, failure.Trailers, failure)
        {
            IsOfLogIn = seen.Token is null,
            NeverSent = failure.NeverSent,
            Endpoint = failure.Endpoint,
        };
    }

    private bool IsBackingOff(Task<Outcome> ended) =>
        ended.IsCompletedSuccessfully && _options.Time.GetElapsedTime(ended.Result.EndedAt) < ended.Result.Backoff;

    private OperationCanceledException Canceled(CancellationToken cancellationToken)
    {
        var waiting = new GrpcException(StatusCode.Canceled, GrpcTexts.Canceled)
        {
            NeverSent = true,
            IsOfLogIn = true,
            Detail = sender.Reachability.Describe(last: null),
        };
        return new OperationCanceledException(waiting.Message, waiting, cancellationToken);
    }

    private async Task<Outcome> LogInAsync(State seen)
    {
        try
        {
            var token = await ObtainTokenAsync(hasLoggedIn: seen.Token is not null).ConfigureAwait(false);
            // A provider that returns the refused token has no new one yet.
            var isRefused = _options.TokenProvider is not null && token == seen.Token;
            _refusals = isRefused ? _refusals : 0;
            var outcome = OutcomeOf(token, failure: null, isRefused);
            lock (_lock)
            {
                Volatile.Write(ref _state, new State(token, IsFetched: true));
                _login = isRefused ? _login : null;
            }

            return outcome;
        }
        catch (Exception ended) when (ended is GrpcException or OperationCanceledException or ObjectDisposedException)
        {
            // Only the client's disposal causes the other two exceptions, and each caller reports the disposal itself.
            var failure = ended as GrpcException ?? new GrpcException(StatusCode.Canceled, GrpcTexts.Canceled);
            var isOutage = failure.IsOutage();
            return OutcomeOf(token: null, failure, isRefused: !isOutage || failure is SecretUnavailableException);
        }
    }

    private Outcome OutcomeOf(string? token, GrpcException? failure, bool isRefused) =>
        new(
            token,
            failure,
            _options.Time.GetTimestamp(),
            isRefused ? Backoff.After(_refusals++, _refusalBackoff) : TimeSpan.Zero
        );

    private async Task<string?> ObtainTokenAsync(bool hasLoggedIn)
    {
        var started = _options.Time.GetTimestamp();
        if (_options.TokenProvider is { } tokens)
            return await SecretProviders.TokenAsync(tokens, sender).ConfigureAwait(false);
        var password = _options.PasswordProvider is { } passwords
            ? await SecretProviders.PasswordAsync(passwords, sender).ConfigureAwait(false)
            : _options.Password;
        try
        {
            var request = new AuthenticateRequest { Name = _options.User, Password = password };
            return (await sender.LogInAsync(request, started).ConfigureAwait(false)).Token;
        }
        catch (GrpcException off) when (off.Message == NotEnabled)
        {
            // As in etcd's client, credentials for a cluster without authentication are not an error. If authentication
            // is turned on later, the server refuses a call without a token, and the client logs in.
            return null;
        }
        catch (GrpcException refused) when (hasLoggedIn && IsProvidedPasswordRefused(refused))
        {
            // The provider's password worked before, so it is being rotated, and the provider will soon have the new
            // one.
            throw new SecretUnavailableException(
                $"the PasswordProvider's password is refused: {refused.Message}",
                refused
            );
        }
    }

    private bool IsProvidedPasswordRefused(GrpcException failure) =>
        _options.PasswordProvider is not null && failure.Status.Message == EtcdErrors.AuthFailed.Text;

    private sealed record State(string? Token, bool IsFetched);

    /// <summary>The result of a login, and how long the next login has to wait.</summary>
    private sealed record Outcome(string? Token, GrpcException? Failure, long EndedAt, TimeSpan Backoff);
}
