using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Hashes and checks passwords in turn, a few at a time. Each gets a thread of its own, because it would keep a thread
/// of the pool from a thousand other calls.
/// </summary>
internal sealed class PasswordHasher(CallerSecurity security, FairPermits permits)
{
    /// <summary>
    /// The longest password. bcrypt ignores further bytes, so longer passwords are refused with Go's bcrypt error.
    /// </summary>
    private const int BytesMax = 72;

    /// <summary>Why a new password is refused; null if it is valid.</summary>
    public EtcdError? Check(string password)
    {
        var bytes = System.Text.Encoding.UTF8.GetByteCount(password);
        if (bytes > BytesMax)
            return EtcdErrors.PasswordTooLong;
        if (password.Contains('\0', StringComparison.Ordinal))
            return EtcdErrors.PasswordWithZero;
        return bytes < security.PasswordBytesMin ? EtcdErrors.PasswordTooShort : null;
    }

    public async ValueTask<(EtcdError? Error, string Hash)> HashAsync(string password, GrpcCall call)
    {
        var (error, hash) = await RunAsync(() => security.Passwords.Hash(password, security.BcryptCost), call)
            .ConfigureAwait(false);
        return (error, hash ?? "");
    }

    public async ValueTask<(EtcdError? Error, bool Matches)> MatchesAsync(string password, string hash, GrpcCall call)
    {
        if (password.Contains('\0', StringComparison.Ordinal))
            return (null, false);
        return await RunAsync(() => security.Passwords.Matches(password, hash), call).ConfigureAwait(false);
    }

    private async ValueTask<(EtcdError? Error, T? Result)> RunAsync<T>(Func<T> work, GrpcCall call)
    {
        if (await permits.TakeAsync(EtcdCall.Of(call), cost: 1).ConfigureAwait(false) is { } refused)
            return (refused, default);
        try
        {
            var running = BlockingWork.RunAsync(work, call.CancellationToken);
            return (null, await running.ConfigureAwait(false));
        }
        finally
        {
            permits.Release();
        }
    }
}
