using System.Buffers;
using System.Globalization;
using System.Text;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// Makes text of a name that is not UTF-8. etcd accepted any bytes in a string until 3.7, but most clients cannot read
/// an answer that has them. Each invalid byte is spelled like <c>\xfc</c>, so different names stay different. Valid
/// text is unchanged.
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
                text.Append(rune.ToString());
                continue;
            }

            foreach (var invalid in name[..length])
                text.Append(CultureInfo.InvariantCulture, $"\\x{invalid:x2}");
        }

        return text.ToString();
    }

    /// <summary>
    /// A copy of an encoded message with text in these fields. What cannot be read is copied as it is.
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
