using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Generates messages that no client or member would send: random and missing fields, extreme numbers and undefined
/// enum values. They use few names and small numbers, so that they often refer to objects that earlier messages
/// created.
/// </summary>
public sealed class OddMessages(Prng prng)
{
    private const int DepthMax = 4;

    private static readonly string[] _texts =
    [
        "",
        "a",
        "b",
        "root",
        "\0",
        "\u00ff\ud7ff",
        "http://a:1",
        "http://:1",
        new('x', 300),
    ];
    private static readonly long[] _edges = [0, -1, int.MaxValue, (long)int.MaxValue + 1, long.MaxValue, long.MinValue];

    public T Make<T>()
        where T : IMessage<T>, new() => (T)Make(new T().Descriptor, 0);

    /// <summary>
    /// Returns an encoded message. In one of four messages, some bytes are changed, removed or inserted.
    /// </summary>
    public byte[] MakeBytes<T>()
        where T : IMessage<T>, new()
    {
        var bytes = Make<T>().ToByteArray();
        return prng.Chance(3, 4) ? bytes : Damage(bytes);
    }

    public byte[] Damage(byte[] bytes)
    {
        List<byte> damaged = [.. bytes];
        for (var i = 1 + prng.Below(3); i > 0; i--)
        {
            var at = prng.Below(damaged.Count + 1);
            if (prng.Chance(1, 3) || at == damaged.Count)
                damaged.Insert(at, (byte)prng.NextUInt64());
            else if (prng.Chance(1, 2))
                damaged[at] = (byte)prng.NextUInt64();
            else
                damaged.RemoveRange(at, 1 + prng.Below(damaged.Count - at));
        }

        return [.. damaged];
    }

    private IMessage Make(MessageDescriptor type, int depth)
    {
        var message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (var field in type.Fields.InDeclarationOrder())
        {
            if (prng.Chance(1, 5))
                continue;
            if (field.IsMap)
                Fill((IDictionary)field.Accessor.GetValue(message), field.MessageType, depth);
            else if (field.IsRepeated)
                Fill((IList)field.Accessor.GetValue(message), field, depth);
            else if (Value(field, depth) is { } value)
                field.Accessor.SetValue(message, value);
        }

        return message;
    }

    private void Fill(IList list, FieldDescriptor field, int depth)
    {
        for (var i = prng.Below(4); i > 0; i--)
        {
            if (Value(field, depth) is { } value)
                list.Add(value);
        }
    }

    private void Fill(IDictionary map, MessageDescriptor entry, int depth)
    {
        for (var i = prng.Below(4); i > 0; i--)
        {
            if (Value(entry.Fields[2], depth) is { } value)
                map[Value(entry.Fields[1], depth)!] = value;
        }
    }

    private object? Value(FieldDescriptor field, int depth) =>
        field.FieldType switch
        {
            FieldType.Message => depth < DepthMax ? Make(field.MessageType, depth + 1) : null,
            FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, prng.Chance(1, 8) ? (int)Number() : prng.Below(6)),
            FieldType.Bytes => ByteString.CopyFromUtf8(Text()),
            FieldType.String => Text(),
            FieldType.Bool => prng.Chance(1, 3),
            FieldType.UInt32 or FieldType.Fixed32 => (uint)Number(),
            FieldType.Int32 => (int)Number(),
            FieldType.UInt64 => (ulong)Number(),
            FieldType.Int64 => Number(),
            _ => null,
        };

    private string Text() => _texts[prng.Chance(2, 3) ? 1 + prng.Below(3) : prng.Below(_texts.Length)];

    private long Number() => prng.Chance(7, 8) ? prng.Between(0, 5) : _edges[prng.Below(_edges.Length)];
}
