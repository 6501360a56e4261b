using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace KvStore.Interop.Tests;

/// <summary>
/// A JSON client for one of the two compared servers. It masks server-specific values in the answers.
/// </summary>
internal sealed class GatewayPeer(string endpoint) : IDisposable
{
    /// <summary>The fields with server-specific values: names, IDs, file sizes, log positions and times.</summary>
    private static readonly string[] _own =
    [
        "cluster_id",
        "member_id",
        "raft_term",
        "dbSize",
        "dbSizeInUse",
        "leader_id",
        "raftIndex",
        "raftTerm",
        "raftAppliedIndex",
        "token",
        "blob",
        "remaining_bytes",
        "version",
    ];

    /// <summary>Fields that etcd 3.5 does not have.</summary>
    private static readonly string[] _new = ["storageVersion", "dbSizeQuota", "downgradeInfo", "hash_revision"];

    private readonly Dictionary<string, string> _names = new(StringComparer.Ordinal);

    /// <summary>The placeholder for a server-specific value.</summary>
    private const string OwnValue = "own";

    private readonly HttpClient _http = new(new SocketsHttpHandler { AllowAutoRedirect = false })
    {
        Timeout = TimeSpan.FromSeconds(20),
    };

    public async Task<string> AskAsync(GatewayRequest request) =>
        await SendAsync(request) is var answer && answer.Status == 0
            ? answer.Body
            : $"{answer.Status} {answer.Head}\n{Normalized(answer.Body)}";

    /// <summary>Returns the raw answer. If no answer came, the status is 0 and the body has the reason.</summary>
    public async Task<GatewayAnswer> SendAsync(GatewayRequest request)
    {
        using var message = new HttpRequestMessage(
            new HttpMethod(request.Method),
            new Uri($"http://{endpoint}{request.Path}")
        );
        if (request.Body.Length > 0 || request.Method == "POST")
            message.Content = new ByteArrayContent(Named(request.Body));
        foreach (var (name, value) in request.Headers)
        {
            if (!message.Headers.TryAddWithoutValidation(name, value))
                message.Content!.Headers.TryAddWithoutValidation(name, value);
        }

        try
        {
            return await ReadAsync(request, message);
        }
        // A timeout also becomes an answer, so that the reported difference names the request and the server.
        catch (Exception broken) when (broken is HttpRequestException or IOException or TaskCanceledException)
        {
            return new GatewayAnswer(0, "", "no answer: " + (broken.InnerException ?? broken).Message);
        }
    }

    /// <summary>Whether a value is the placeholder for a server-specific value, and so was not compared.</summary>
    public static bool IsOwn(JsonNode value) => value is JsonValue && value.ToString() == OwnValue;

    public void Dispose() => _http.Dispose();

    private async Task<GatewayAnswer> ReadAsync(GatewayRequest request, HttpRequestMessage message)
    {
        using var response = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
        var body = request.Lines is > 0 and var lines
            ? await ReadLinesAsync(response, lines)
            : await response.Content.ReadAsStringAsync();
        Remember(request.Path, body);
        return new GatewayAnswer(
            (int)response.StatusCode,
            $"{response.Content.Headers.ContentType} {Known(response)}",
            body
        );
    }

    /// <summary>
    /// Replaces the placeholders in a request body with values from this server's earlier responses. @self is its
    /// member ID, @member the ID of the member added last, @leader the latest leader key of the Election service, and
    /// @down the version to downgrade to.
    /// </summary>
    private byte[] Named(byte[] body)
    {
        if (!body.Contains((byte)'@'))
            return body;
        var text = Encoding.UTF8.GetString(body);
        return Encoding.UTF8.GetBytes(
            _names.Aggregate(text, (named, name) => named.Replace(name.Key, name.Value, StringComparison.Ordinal))
        );
    }

    private void Remember(string path, string body)
    {
        if (!body.StartsWith('{') || body.Contains('\n') || JsonNode.Parse(body) is not JsonObject answer)
            return;
        if (answer["header"]?["member_id"] is { } self)
            _names["@self"] = self.ToString();
        if (path.EndsWith("/member/add", StringComparison.Ordinal) && answer["member"]?["ID"] is { } member)
            _names["@member"] = member.ToString();
        if (answer["leader"] is JsonObject leader)
            _names["\"@leader\""] = leader.ToJsonString();
        if (path.EndsWith("/maintenance/status", StringComparison.Ordinal) && answer["version"] is { } version)
            _names["@down"] = string.Create(
                CultureInfo.InvariantCulture,
                $"3.{int.Parse(version.ToString().Split('.')[1], CultureInfo.InvariantCulture) - 1}"
            );
    }

    private static string Known(HttpResponseMessage response) =>
        string.Join(
            ' ',
            response
                .Headers.Where(header =>
                    header.Key.StartsWith("Access-Control", StringComparison.OrdinalIgnoreCase)
                    || header.Key.StartsWith("Grpc-", StringComparison.OrdinalIgnoreCase)
                )
                .OrderBy(header => header.Key, StringComparer.Ordinal)
                .Select(header => $"{header.Key}={string.Join(',', header.Value)}")
        );

    private static async Task<string> ReadLinesAsync(HttpResponseMessage response, int lines)
    {
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        var text = new StringBuilder();
        for (var i = 0; i < lines && await reader.ReadLineAsync() is { } line; i++)
            text.Append(line).Append('\n');
        return text.ToString();
    }

    /// <summary>Sorts the fields of an answer, and masks its server-specific values.</summary>
    public static string Normalized(string body)
    {
        var lines = body.Split('\n')
            .Select(line =>
            {
                try
                {
                    return JsonNode.Parse(line) is { } node ? Sorted(node).ToJsonString() : line;
                }
                catch (JsonException)
                {
                    return line;
                }
            });
        return string.Join('\n', lines);
    }

    private static JsonNode Sorted(JsonNode node) =>
        node switch
        {
            JsonObject fields => new JsonObject(
                fields
                    .Where(field => !IsUnequal(field.Key, fields))
                    .OrderBy(field => field.Key, StringComparer.Ordinal)
                    .Select(field =>
                        KeyValuePair.Create(
                            field.Key,
                            field.Value is null ? null : Shown(field.Key, field.Value, fields)
                        )
                    )
            ),
            // Each server orders members by their IDs, which are masked, so sort the members by their text.
            JsonArray { Count: > 1 } members when members[0] is JsonObject first && first.ContainsKey("peerURLs") =>
                new JsonArray([
                    .. members
                        .Select(member => Sorted(member!))
                        .OrderBy(member => member.ToJsonString(), StringComparer.Ordinal),
                ]),
            JsonArray array => new JsonArray([.. array.Select(element => element is null ? null : Sorted(element))]),
            _ => node.DeepClone(),
        };

    private static bool IsUnequal(string name, JsonObject fields) =>
        _new.Contains(name) || (fields.ContainsKey("blob") && name is ("remaining_bytes" or "version"));

    private static JsonNode Shown(string name, JsonNode value, JsonObject parent)
    {
        if (_own.Contains(name) && !(name == "version" && parent.ContainsKey("create_revision")))
            return OwnValue;
        // A scalar "leader" is a member ID. The "leader" of an election is an object, and is compared.
        if (name == "leader" && value is JsonValue)
            return OwnValue;
        // The hash of the database file differs between servers. HashKV, which has a compact revision, is compared.
        if (name == "hash" && !parent.ContainsKey("compact_revision"))
            return OwnValue;
        // Mask a member's ID and URLs. A lease's ID is compared, because the requests choose it.
        if (parent.ContainsKey("peerURLs") && name is "ID" or "clientURLs" or "peerURLs")
            return OwnValue;
        // KvStore words JSON syntax errors differently, and a space in Go's text varies between builds.
        if (
            name == "message"
            && parent["code"]?.ToString() == "3"
            && value.ToString() is var text
            && !text.StartsWith("etcdserver: ", StringComparison.Ordinal)
        )
            return "not a request";
        // etcd's text for a deadline depends on whether its transport or the call noticed the deadline first.
        if (name == "message" && parent["code"]?.ToString() == "4")
            return "deadline";
        if (name == "TTL" && parent.ContainsKey("grantedTTL"))
            return string.Create(
                CultureInfo.InvariantCulture,
                $"{(long.Parse(value.ToString(), CultureInfo.InvariantCulture) + 9) / 10}0 or less"
            );
        return Sorted(value);
    }
}
