using System.Security.Cryptography;
using KvStore.Api;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Loads new JWT keys when their files change. Tokens signed with the old keys stop working, as intended; clients log
/// in again. If the new files are invalid, the old keys stay, with one warning.
/// </summary>
internal sealed class SigningKeyWatch(SigningFiles files, string fingerprint, JwtTokens tokens, ILogger logger)
{
    private const string Unusable = "cannot load the new JWT signing keys; still using the old ones";

    /// <summary>Polling is cheap: each check reads two small files.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(2);

    private BackgroundRead<string>? _keys;

    public async Task RunAsync(CancellationToken stopping)
    {
        // A run after a failure continues with the fingerprint of the keys that were loaded last.
        _keys ??= new BackgroundRead<string>(seen => ReloadIfChanged(seen!), _pollInterval)
        {
            Last = fingerprint,
            OnHanging = () => logger.Warn(Unusable, ("error", "reading the files hangs")),
        };
        using var timer = new PeriodicTimer(_pollInterval);
        while (await timer.WaitForNextTickAsync(stopping))
            await _keys.RefreshAsync(stopping);
    }

    private string ReloadIfChanged(string loaded)
    {
        var seen = loaded;
        try
        {
            seen = files.Fingerprint();
            if (seen == loaded)
                return loaded;
            // The operator may replace one file before the other. If the keys do not match yet, the next change loads
            // them.
            var key = files.Load();
            // A file that is being overwritten is empty for a moment, and nobody could log in without its key.
            if (files.PrivateKey.Length > 0 && !key.CanSign)
            {
                key.Dispose();
                throw new ArgumentException("the file of the private key is empty");
            }

            tokens.Replace(key);
            logger.Info("loaded new JWT signing keys; clients must log in again", ("sign-method", files.Method));
        }
        catch (Exception unusable)
            when (unusable is ArgumentException or CryptographicException or IOException or UnauthorizedAccessException)
        {
            if (seen != loaded)
                logger.Warn(Unusable, ("error", unusable.Message));
        }

        return seen;
    }
}
