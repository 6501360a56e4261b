using System.Globalization;
using System.Net;
using System.Text.Json;
using Google.Protobuf;

namespace KvStore.Ctl;

/// <summary>
/// The arguments of a call from the page: a JSON object of strings, in the forms of <see cref="PageJson"/>. A missing
/// argument is empty or zero.
/// </summary>
internal sealed class ConsoleRequest(Dictionary<string, string> fields)
{
    /// <summary>The size limit for a request's body: enough for two keys of 1.5 MiB in base64.</summary>
    private const int BytesMax = 5 * 1024 * 1024;

    /// <summary>
    /// Maximum number of folders per request: five pages of the key tree. Even with the longest names, they fit the
    /// size limit of a request.
    /// </summary>
    private const int FoldersMax = 500;

    public static async Task<ConsoleRequest> ReadAsync(HttpListenerRequest request, CancellationToken cancellation)
    {
        if (request.ContentLength64 is < 0 or > BytesMax)
            throw new ConsoleException(
                HttpStatusCode.RequestEntityTooLarge,
                $"a request needs a Content-Length of at most {BytesMax}"
            );
        var body = new byte[request.ContentLength64];
        await request.InputStream.ReadExactlyAsync(body, cancellation);
        try
        {
            using var json = JsonDocument.Parse(body);
            return new(
                json.RootElement.EnumerateObject()
                    .ToDictionary(static field => field.Name, static field => field.Value.GetString() ?? "")
            );
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException or ArgumentException)
        {
            throw Invalid("request", "a JSON object of strings");
        }
    }

    public static ConsoleException Invalid(string name, string expected) =>
        new(HttpStatusCode.BadRequest, $"invalid {name}: expected {expected}");

    public string Text(string name) => fields.GetValueOrDefault(name, "");

    public bool Has(string name) => fields.ContainsKey(name);

    public bool IsSet(string name) => Text(name) == "true";

    public ByteString Bytes(string name) => FromBase64(name, Text(name));

    public ByteString Key() => Bytes("key") is { IsEmpty: false } key ? key : throw Invalid("key", "at least one byte");

    /// <summary>The argument `folders`: paths in base64, with commas between them.</summary>
    public List<ByteString> Folders() =>
        Text("folders").Split(',', FoldersMax + 1, StringSplitOptions.RemoveEmptyEntries) switch
        {
            { Length: > 0 and <= FoldersMax } paths => [.. paths.Select(static path => FromBase64("folders", path))],
            _ => throw Invalid("folders", $"1 to {FoldersMax} paths"),
        };

    public long Integer(string name) =>
        long.TryParse("0" + Text(name), NumberStyles.None, CultureInfo.InvariantCulture, out var value)
            ? value
            : throw Invalid(name, $"a number from 0 to {long.MaxValue}");

    public ulong Id(string name) =>
        ulong.TryParse(Text(name), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var value)
            ? value
            : throw Invalid(name, "up to 16 hexadecimal digits");

    private static ByteString FromBase64(string name, string text)
    {
        try
        {
            return ByteString.FromBase64(text);
        }
        catch (FormatException)
        {
            throw Invalid(name, "base64");
        }
    }
}
