using System.Globalization;
using System.Text;
using Google.Protobuf.Reflection;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// A request as etcd's log shows it: in protobuf's text format, with the size of each value instead of the value. It
/// has keys, but never a value, a user's name or a password.
/// </summary>
internal static class RequestText
{
    /// <summary>
    /// Keeps the log line of a request of megabytes short. It also limits the depth of nested transactions.
    /// </summary>
    public const int CharactersMax = 1024;

    /// <summary>Formats a request of the KV service.</summary>
    public static string Of(MessageDescriptor type, ReadOnlySpan<byte> request)
    {
        var text = new StringBuilder();
        AppendMessage(text, type, request);
        return text.Length > CharactersMax ? text.ToString(0, CharactersMax) + "..." : text.ToString();
    }

    /// <summary>The command of a log entry. Only commands for keys and leases show their fields.</summary>
    public static string OfCommand(ReadOnlySpan<byte> entry)
    {
        if (
            !CommandFields.TryRead(entry, out var command)
            || Command.Descriptor.FindFieldByNumber((int)command.Kind) is not { } operation
        )
            return "";
        return $"{operation.Name}:<{(command.Kind <= CommandKind.LeaseRevoke ? Of(operation.MessageType, command.Operation) : "")}>";
    }

    private static void AppendMessage(StringBuilder text, MessageDescriptor type, ReadOnlySpan<byte> message)
    {
        while (
            text.Length <= CharactersMax
            && Wire.TryReadField(ref message, out var tag, out _, out var number, out var bytes)
        )
        {
            if (type.FindFieldByNumber(tag) is { } field)
                AppendField(text, field, (long)number, bytes);
        }
    }

    private static void AppendField(StringBuilder text, FieldDescriptor field, long number, ReadOnlySpan<byte> bytes)
    {
        text.Append(field.Name);
        switch (field.FieldType)
        {
            case FieldType.Message:
                AppendMessage(text.Append(":<"), field.MessageType, bytes);
                text.Append('>');
                break;
            case FieldType.Bytes when field.Name is "key" or "range_end":
                AppendQuoted(text.Append(':'), bytes[..Math.Min(bytes.Length, CharactersMax)]);
                break;
            case FieldType.Bytes or FieldType.String:
                text.Append(CultureInfo.InvariantCulture, $"_size:{bytes.Length}");
                break;
            case FieldType.Bool:
                text.Append(number == 0 ? ":false" : ":true");
                break;
            case FieldType.Enum when field.EnumType.FindValueByNumber((int)number) is { } known:
                text.Append(':').Append(known.Name);
                break;
            default:
                text.Append(CultureInfo.InvariantCulture, $":{number}");
                break;
        }

        text.Append(' ');
    }

    private static void AppendQuoted(StringBuilder text, ReadOnlySpan<byte> key)
    {
        text.Append('"');
        foreach (var each in key)
        {
            _ = (char)each switch
            {
                '"' or '\\' => text.Append('\\').Append((char)each),
                '\n' => text.Append("\\n"),
                '\r' => text.Append("\\r"),
                '\t' => text.Append("\\t"),
                >= ' ' and <= '~' => text.Append((char)each),
                _ => text.Append('\\').Append(Convert.ToString(each, 8).PadLeft(3, '0')),
            };
        }

        text.Append('"');
    }
}
