using System.Buffers;
using System.Globalization;
using System.Text;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// Converts a name that may not be valid UTF-8 to text. etcd accepted any bytes in strings until 3.7, but most clients
/// cannot parse them. Each invalid byte is escaped like <c>\xfc</c>, so different names stay different. Valid text is
/// unchanged.
/// </summary>
public static class NameText
{
    public static string Of(ReadOnlySpan<byte> name)
    {
        var text = new StringBuilder(name.Length);
        for (int length; !name.IsEmpty; name = name[length..])
        {
            if (Rune.DecodeFromUtf8(name, out var rune, out length) == OperationStatus.Done)
            {
                text.Append(rune);
                continue;
            }

            foreach (var invalid in name[..length])
                text.Append(CultureInfo.InvariantCulture, $"\\x{invalid:x2}");
        }

        return text.ToString();
    }

    /// <summary>
    /// Copies an encoded message, escaping invalid UTF-8 in the given fields. A malformed remainder is copied
    /// unchanged.
    /// </summary>
    public static byte[] In(ReadOnlySpan<byte> message, params ReadOnlySpan<int> fields)
    {
        var copy = new ByteWriter(message.Length + 1);
        for (
            var rest = message;
            !rest.IsEmpty && Wire.TryReadField(ref rest, out var field, out var type, out _, out var bytes);
            message = rest
        )
        {
            var isName = type == Wire.WireType.LengthDelimited && fields.Contains(field);
            if (isName && !System.Text.Unicode.Utf8.IsValid(bytes))
                copy.WriteMessageField(field, Encoding.UTF8.GetBytes(Of(bytes)));
            else
                copy.Write(message[..^rest.Length]);
        }

        copy.Write(message);
        return copy.ToArray();
    }
}
