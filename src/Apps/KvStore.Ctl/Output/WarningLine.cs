using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace KvStore.Ctl;

/// <summary>
/// Formats a warning for standard error as a line of JSON, like those of etcdctl's log. Scripts already skip such
/// lines.
/// </summary>
internal static class WarningLine
{
    /// <summary>
    /// Returns the line with its line feed, one char per byte. The arguments are normal .NET strings.
    /// </summary>
    public static string Of(string message, string field, string value)
    {
        var time = DateTimeOffset.UtcNow.ToString("yyyy-MM-ddTHH:mm:ss.ffffffZ", CultureInfo.InvariantCulture);
        return GoText.Of(
            $"{{\"level\":\"warn\",\"ts\":\"{time}\",\"logger\":\"kvctl\",\"msg\":\"{Escaped(message)}\",\"{field}\":\"{Escaped(value)}\"}}\n"
        );
    }

    private static string Escaped(string text) =>
        JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping).Value;
}
