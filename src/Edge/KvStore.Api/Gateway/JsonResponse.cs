using System.Buffers;
using System.Collections;
using System.Text.Encodings.Web;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Grpc;

namespace KvStore.Api;

/// <summary>
/// Writes answers and errors as JSON in the form of etcd's gateway: original proto names, no default values, 64-bit
/// numbers as strings, bytes in base64, enums by name, and no blanks.
/// </summary>
internal static class JsonResponse
{
    // Escapes only what JSON requires, as other JSON writers do. The output is not meant for HTML.
    private static readonly JsonWriterOptions _options = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public static void Write(IBufferWriter<byte> output, MessageDescriptor type, in ReadOnlySequence<byte> message)
    {
        using var json = new Utf8JsonWriter(output, _options);
        WriteMessage(json, Read(type, message));
    }

    /// <summary>Writes one message of a stream on its own line.</summary>
    public static void WriteResult(
        IBufferWriter<byte> output,
        MessageDescriptor type,
        in ReadOnlySequence<byte> message
    )
    {
        using (var json = new Utf8JsonWriter(output, _options))
        {
            json.WriteStartObject();
            json.WritePropertyName("result");
            WriteMessage(json, Read(type, message));
            json.WriteEndObject();
        }

        output.Write("\n"u8);
    }

    private static IMessage Read(MessageDescriptor type, in ReadOnlySequence<byte> message)
    {
        try
        {
            return type.Parser.ParseFrom(message);
        }
        catch (InvalidProtocolBufferException)
        {
            return ReadDeep(type, message);
        }
    }

    /// <summary>
    /// Nested transactions can exceed the generated parser's limit of 100 levels. Only a parser for streams has an
    /// adjustable limit, which costs some copies.
    /// </summary>
    private static IMessage ReadDeep(MessageDescriptor type, in ReadOnlySequence<byte> message)
    {
        using var bytes = new MemoryStream(message.ToArray(), writable: false);
        return type.Parser.ParseFrom(
            CodedInputStream.CreateWithLimits(bytes, sizeLimit: int.MaxValue, recursionLimit: JsonRequest.DepthMax)
        );
    }

    public static void WriteError(IBufferWriter<byte> output, in GrpcStatus status)
    {
        using var json = new Utf8JsonWriter(output, _options);
        WriteStatus(json, status);
    }

    /// <summary>Writes the error that ended a stream on its own line.</summary>
    public static void WriteStreamError(IBufferWriter<byte> output, in GrpcStatus status)
    {
        using (var json = new Utf8JsonWriter(output, _options))
        {
            json.WriteStartObject();
            json.WritePropertyName("error");
            WriteStatus(json, status);
            json.WriteEndObject();
        }

        output.Write("\n"u8);
    }

    private static void WriteStatus(Utf8JsonWriter json, in GrpcStatus status)
    {
        json.WriteStartObject();
        json.WriteNumber("code", (int)status.Code);
        if (status.Message.Length > 0)
            json.WriteString("message", status.Message);
        json.WriteEndObject();
    }

    private static void WriteMessage(Utf8JsonWriter json, IMessage message)
    {
        json.WriteStartObject();
        foreach (var field in message.Descriptor.Fields.InDeclarationOrder())
        {
            if (!IsPresent(field, message))
                continue;
            json.WritePropertyName(field.Name);
            var value = field.Accessor.GetValue(message);
            if (!field.IsRepeated)
            {
                WriteValue(json, field, value);
                continue;
            }

            json.WriteStartArray();
            foreach (var element in (IList)value)
                WriteValue(json, field, element!);
            json.WriteEndArray();
        }

        json.WriteEndObject();
    }

    private static bool IsPresent(FieldDescriptor field, IMessage message)
    {
        if (field.HasPresence)
            return field.Accessor.HasValue(message);
        var value = field.Accessor.GetValue(message);
        return value switch
        {
            IList list => list.Count > 0,
            long number => number != 0,
            ulong number => number != 0,
            int number => number != 0,
            uint number => number != 0,
            bool flag => flag,
            string text => text.Length > 0,
            ByteString bytes => bytes.Length > 0,
            _ => Convert.ToInt32(value, System.Globalization.CultureInfo.InvariantCulture) != 0,
        };
    }

    private static void WriteValue(Utf8JsonWriter json, FieldDescriptor field, object value)
    {
        switch (value)
        {
            case IMessage message:
                WriteMessage(json, message);
                break;
            case long or ulong:
                json.WriteStringValue(Convert.ToString(value, System.Globalization.CultureInfo.InvariantCulture));
                break;
            case uint number:
                json.WriteNumberValue(number);
                break;
            case bool flag:
                json.WriteBooleanValue(flag);
                break;
            case string text:
                json.WriteStringValue(text);
                break;
            case ByteString bytes:
                json.WriteBase64StringValue(bytes.Span);
                break;
            default:
                WriteEnum(json, field, Convert.ToInt32(value, System.Globalization.CultureInfo.InvariantCulture));
                break;
        }
    }

    private static void WriteEnum(Utf8JsonWriter json, FieldDescriptor field, int number)
    {
        if (field.FieldType == FieldType.Enum && field.EnumType.FindValueByNumber(number) is { } known)
            json.WriteStringValue(known.Name);
        else
            json.WriteNumberValue(number);
    }
}
