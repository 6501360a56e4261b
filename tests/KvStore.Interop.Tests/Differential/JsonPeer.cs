using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Api;

namespace KvStore.Interop.Tests;

/// <summary>
/// Sends requests as JSON to one of the two compared servers. Each answer is parsed into its protobuf message and
/// compared like a gRPC answer. Its form (status, headers, fields and JSON types) is compared separately.
/// </summary>
internal sealed class JsonPeer(string endpoint) : IDisposable
{
    private static readonly JsonParser _reader = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    private static readonly Dictionary<string, string[]> _paths = GatewayRoutes
        .All.GroupBy(route => $"/{route.Value.Service.FullName}/{route.Value.Name}", route => route.Key)
        .ToDictionary(group => group.Key, group => group.Order(StringComparer.Ordinal).ToArray());

    /// <summary>
    /// The timeout header of every request. If etcd's raft drops a membership change, etcd does not answer until the
    /// request times out (difference by design 24 in compatibility.md).
    /// </summary>
    private static readonly (string, string) _deadline = ("Grpc-Timeout", "10S");

    private readonly GatewayPeer _gateway = new(endpoint);

    /// <summary>The gateway's paths for a gRPC method. There are several if a legacy path is still served.</summary>
    public static string[] PathsOf(string method) => _paths[method];

    /// <summary>
    /// Returns the first message of the answer or the error, and a description of the answer's JSON form.
    /// </summary>
    public async Task<(IMessage? Response, string Error, string Form)> AskAsync(
        RandomRequest request,
        string path,
        byte[] body,
        string? token
    )
    {
        var isStream = GatewayRoutes.All[path].IsServerStreaming;
        var answer = await _gateway.SendAsync(
            new GatewayRequest(
                path,
                "POST",
                path,
                token is null ? [_deadline] : [_deadline, ("Authorization", token)],
                body,
                isStream ? 1 : null
            )
        );
        var json = Parse(answer.Body.Trim());
        if (json is null)
            return (null, $"not JSON: {answer.Body}", $"{answer.Status} {answer.Head}");
        var form = new SortedSet<string>(StringComparer.Ordinal);
        AddForm(form, "", json);
        var how = $"{answer.Status} {answer.Head}: {string.Join(' ', form)}";
        var message = isStream && json["result"] is { } result ? result : json;
        return message["code"] is { } || message["error"] is { }
            ? (null, Refusal(message["error"] is JsonObject inner ? inner : message), how)
            : (_reader.Parse(message.ToJsonString(), GatewayRoutes.All[path].OutputType), "", how);
    }

    public void Dispose() => _gateway.Dispose();

    private static JsonNode? Parse(string text)
    {
        try
        {
            return JsonNode.Parse(text);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>
    /// Formats an error as <see cref="Peer"/> does. JSON syntax errors are masked, because Go's text varies between
    /// builds.
    /// </summary>
    private static string Refusal(JsonNode error)
    {
        var code = (Grpc.StatusCode)
            int.Parse((error["code"] ?? error["grpc_code"])!.ToString(), CultureInfo.InvariantCulture);
        var text = error["message"]?.ToString() ?? "";
        return code == Grpc.StatusCode.InvalidArgument && !text.StartsWith("etcdserver: ", StringComparison.Ordinal)
            ? "not a request"
            : $"{code}: {text}";
    }

    private static void AddForm(SortedSet<string> form, string path, JsonNode? node)
    {
        switch (node)
        {
            case JsonObject fields:
                foreach (var (name, value) in fields)
                    AddForm(form, $"{path}.{name}", value);
                break;
            case JsonArray array:
                foreach (var element in array)
                    AddForm(form, path + "[]", element);
                break;
            default:
                form.Add($"{path}:{node?.GetValueKind().ToString() ?? "null"}");
                break;
        }
    }
}
