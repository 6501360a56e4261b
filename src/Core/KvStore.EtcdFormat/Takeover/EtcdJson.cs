using System.Globalization;
using System.Text;
using System.Text.Json;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.EtcdFormat;

/// <summary>
/// Reads the records that etcd stores as JSON. Invalid JSON is a <see cref="Platform.StorageException"/>.
/// </summary>
internal static class EtcdJson
{
    /// <summary>Allows deep nesting, because each directory of the v2 store takes two levels of JSON.</summary>
    private static readonly JsonDocumentOptions _deepNesting = new() { MaxDepth = 10_000 };

    /// <summary>
    /// Parses a member, or some of its fields, from the JSON in etcd's members bucket, its v2 store or a membership
    /// change.
    /// </summary>
    public static (Member Member, bool IsPromotion) ReadMember(MemberId id, byte[] json) =>
        Read(json, $"the record of member {id}", root =>
        {
            var member = new Member
            {
                Id = id,
                Name = Find(root, "name")?.GetString() ?? "",
                PeerUrls = Texts(root, "peerURLs"),
                ClientUrls = Texts(root, "clientURLs"),
                IsLearner = Find(root, "isLearner")?.GetBoolean() ?? false,
            };
            return (member, Find(root, "isPromote")?.GetBoolean() ?? false);
        });

    public static bool IsDowngrading(byte[] json) =>
        Read(json, "the record of a downgrade", root => Find(root, "enabled")?.GetBoolean() ?? false);

    /// <summary>The members in a snapshot of the v2 store. Throws if the store has keys that clients wrote.</summary>
    public static (List<Member> Members, List<MemberId> Removed) ReadV2Store(byte[] json) =>
        Read(json, "the v2 store", store =>
        {
            var root = store.GetProperty("Root");
            if (Children(root, "1") is [var key, ..])
                throw EtcdRefusals.V2Keys("/" + key.Name);
            var members = Children(root, "0", "members")
                .ConvertAll(static node =>
                {
                    var id = ParseId(node.Name);
                    var named = ReadMember(id, ValueOf(node.Value, "attributes")).Member;
                    return ReadMember(id, ValueOf(node.Value, "raftAttributes")).Member with
                    {
                        Name = named.Name,
                        ClientUrls = named.ClientUrls,
                    };
                });
            return (members, Children(root, "0", "removed_members").ConvertAll(static node => ParseId(node.Name)));
        });

    public static MemberId ParseId(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) && id != 0
            ? new MemberId(id)
            : throw EtcdRefusals.Damaged("a member has an invalid ID");

    private static T Read<T>(byte[] json, string what, Func<JsonElement, T> read)
    {
        try
        {
            using var document = JsonDocument.Parse(json, _deepNesting);
            return read(document.RootElement);
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            throw EtcdRefusals.Damaged($"{what} is damaged: {invalid.Message}");
        }
    }

    private static JsonElement? Find(JsonElement parent, string name) =>
        parent.TryGetProperty(name, out var found) && found.ValueKind != JsonValueKind.Null ? found : null;

    private static List<string> Texts(JsonElement parent, string name)
    {
        var texts = new List<string>();
        if (Find(parent, name) is { } list)
        {
            foreach (var text in list.EnumerateArray())
                texts.Add(text.GetString() ?? "");
        }

        return texts;
    }

    /// <summary>The nodes in a directory of the v2 store; none if it does not exist.</summary>
    private static List<JsonProperty> Children(JsonElement node, params ReadOnlySpan<string> path)
    {
        if (Find(node, "Children") is not { } children)
            return [];
        if (path.IsEmpty)
            return [.. children.EnumerateObject()];
        return Find(children, path[0]) is { } child ? Children(child, path[1..]) : [];
    }

    private static byte[] ValueOf(JsonElement directory, string key) =>
        Encoding.UTF8.GetBytes(
            Find(directory, "Children") is { } children && Find(children, key) is { } node
                ? node.GetProperty("Value").GetString() ?? ""
                : "{}"
        );
}
