using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace KvStore.Faults;

/// <summary>Formats history entries readably. Protobuf's own format would show keys and values in base64.</summary>
internal static class EntryText
{
    private const int ValueCharactersMax = 32;

    public static string Of(Entry entry)
    {
        var time = $"{entry.Micros / 1e6, 11:F6} s";
        var call = $"{time}  call {entry.Call} of {entry.Client}";
        return entry.Step switch
        {
            Step.Asked => $"{call} asks {entry.Method} {OfValue(entry.Message)}",
            Step.Answered => $"{call} gets {OfValue(entry.Message)}",
            Step.Failed => $"{call} fails with {entry.Code}: {entry.Text}",
            _ => $"{time}  {entry.Text}",
        };
    }

    private static string OfValue(object? value) =>
        value switch
        {
            ByteString { Length: > ValueCharactersMax } bytes => $"\"{bytes.ToStringUtf8()[..ValueCharactersMax]}…\"",
            ByteString bytes => $"\"{bytes.ToStringUtf8().Replace("\0", @"\0", StringComparison.Ordinal)}\"",
            IMessage message => $"{{{string.Join(", ", FieldsOf(message))}}}",
            IList items => $"[{string.Join(", ", items.Cast<object>().Select(OfValue))}]",
            _ => $"{value}",
        };

    private static IEnumerable<string> FieldsOf(IMessage message) =>
        from field in message.Descriptor.Fields.InFieldNumberOrder()
        where field.Name != "cluster_id" && IsSet(field, message)
        select $"{field.Name}: {OfValue(field.Accessor.GetValue(message))}";

    private static bool IsSet(FieldDescriptor field, IMessage message) =>
        field.HasPresence
            ? field.Accessor.HasValue(message)
            : field.Accessor.GetValue(message) switch
            {
                0L or 0UL or false or "" or ByteString { IsEmpty: true } or IList { Count: 0 } => false,
                Enum choice => choice.ToString("D") != "0",
                _ => true,
            };
}
