using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Amazon.Runtime;

namespace KvStore.Archive.Stores;

/// <summary>
/// Redacts credentials in error messages. A server may quote the request, and .NET quotes an invalid header. Any
/// thread.
/// </summary>
internal sealed partial class Secrets
{
    /// <summary>
    /// Each refresh of credentials adds four secrets. Keep enough to redact those of requests in flight.
    /// </summary>
    private const int KnownMax = 32;

    private static readonly string[] _variables = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID"];

    private ImmutableList<string> _known = [];

    public ImmutableCredentials Note(ImmutableCredentials credentials)
    {
        Array.ForEach([credentials.AccessKey, credentials.SecretKey, credentials.Token ?? ""], secret => Note(secret));
        return credentials;
    }

    public string Note(string secret)
    {
        ImmutableInterlocked.Update(ref _known, known =>
            known.Contains(secret) ? known : (known.Count < KnownMax ? known : known.RemoveAt(0)).Add(secret)
        );
        return secret;
    }

    public string HideIn(string text)
    {
        var secrets = Volatile
            .Read(ref _known)
            .Concat(_variables.Select(static name => Environment.GetEnvironmentVariable(name) ?? ""))
            .Select(static secret => secret.Trim())
            .Where(static secret => secret.Length > 0);
        // Redact the longest secret first, because one secret may contain another.
        foreach (var secret in secrets.OrderByDescending(static secret => secret.Length))
            text = text.Replace(secret, "***", StringComparison.Ordinal)
                .Replace(Uri.EscapeDataString(secret), "***", StringComparison.Ordinal);
        return Signature().Replace(text, "***");
    }

    [GeneratedRegex("(?<=Signature=|<SignatureProvided>)[0-9a-f]+")]
    private static partial Regex Signature();
}
