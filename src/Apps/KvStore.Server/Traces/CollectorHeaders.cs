using System.Net.Http.Headers;

namespace KvStore.Server;

/// <summary>
/// Reads the headers for the collector from OpenTelemetry's variables: name=value,name=value, with percent-encoded
/// values. As in etcd, a malformed header is skipped.
/// </summary>
internal static class CollectorHeaders
{
    /// <summary>The first variable that is set counts.</summary>
    private static readonly string[] _variables = ["OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"];

    public static void AddTo(HttpRequestHeaders headers, ILogger logger)
    {
        var variable = Array.Find(_variables, static name => Environment.GetEnvironmentVariable(name) is [_, ..]);
        if (variable is null)
            return;
        var pairs = Environment.GetEnvironmentVariable(variable)!.Split(',', StringSplitOptions.TrimEntries);
        foreach (var (index, pair) in pairs.Index())
        {
            // The warning leaves out the header's text, which is usually a secret.
            if (pair.Length > 0 && !TryAdd(headers, pair))
                logger.Warn($"header {index + 1} of {variable} is not a valid name=value; sending traces without it");
        }
    }

    private static bool TryAdd(HttpRequestHeaders headers, string pair)
    {
        if (pair.Split('=', 2, StringSplitOptions.TrimEntries) is not [var name, var encoded])
            return false;
        var value = Uri.UnescapeDataString(encoded);
        return !value.AsSpan().ContainsAnyExceptInRange(' ', '~') && headers.TryAddWithoutValidation(name, value);
    }
}
