using System.Collections.Concurrent;
using System.Collections.Frozen;
using Google.Protobuf.Reflection;

namespace KvStore.Api;

/// <summary>The fields of a message by their names in JSON: the original proto name and its camel-case form.</summary>
internal sealed class JsonShape
{
    private static readonly ConcurrentDictionary<MessageDescriptor, JsonShape> _byMessage = new();

    private readonly FrozenDictionary<string, FieldDescriptor> _fields;

    private JsonShape(MessageDescriptor message)
    {
        var names = new Dictionary<string, FieldDescriptor>(StringComparer.Ordinal);
        foreach (var field in message.Fields.InDeclarationOrder())
        {
            names[field.Name] = field;
            names[field.JsonName] = field;
        }

        _fields = names.ToFrozenDictionary(StringComparer.Ordinal);
    }

    public static JsonShape Of(MessageDescriptor message) =>
        _byMessage.GetOrAdd(message, static message => new JsonShape(message));

    public FieldDescriptor? Find(string name) => _fields.GetValueOrDefault(name);
}
