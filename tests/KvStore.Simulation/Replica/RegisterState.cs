using System.Buffers.Binary;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Simulation;

/// <summary>A minimal state machine: a few registers, and a hash of all applied entries.</summary>
internal sealed class RegisterState
{
    public const int KeysMax = 8;
    private const int CommandBytes = 8 + 1 + 8;

    private readonly ulong[] _values = new ulong[KeysMax];

    public LogIndex Applied { get; private set; }

    public Term AppliedTerm { get; private set; }

    /// <summary>
    /// The initial state of founding members. They all start with entry 1 applied, so that entry is never replicated.
    /// </summary>
    public static RegisterState Founding() => new() { Applied = new LogIndex(1), AppliedTerm = new Term(1) };

    /// <summary>The hash of all entries up to <see cref="Applied"/>.</summary>
    public uint Hash { get; private set; }

    public static byte[] Put(RequestId request, int key, ulong value, int ballast)
    {
        var command = new byte[CommandBytes + ballast];
        command.AsSpan(CommandBytes).Fill(0xBA);
        BinaryPrimitives.WriteUInt64LittleEndian(command, request.Value);
        command[8] = (byte)key;
        BinaryPrimitives.WriteUInt64LittleEndian(command.AsSpan(9), value);
        return command;
    }

    public ulong Get(int key) => _values[key];

    /// <summary>Applies the next entry, and returns its request ID, or None if the entry is not a put.</summary>
    public RequestId Apply(in LogEntry entry)
    {
        Check.That(entry.Index == Applied.Next, "entries are applied one after the other");
        Applied = entry.Index;
        AppliedTerm = entry.Term;
        Span<byte> head = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(head, entry.Term.Value);
        Hash = Crc32C.Append(Crc32C.Append(Hash, head), entry.Data.Span);
        if (entry.Kind != LogEntryKind.Command || entry.Data.Length < CommandBytes)
            return RequestId.None;
        var data = entry.Data.Span;
        _values[data[8]] = BinaryPrimitives.ReadUInt64LittleEndian(data[9..]);
        return new RequestId(BinaryPrimitives.ReadUInt64LittleEndian(data));
    }

    public SnapshotMetadata Mark(Membership membership) => new(Applied, AppliedTerm, membership);

    public byte[] Save()
    {
        var writer = new ByteWriter();
        Write(writer, Applied.Value);
        Write(writer, AppliedTerm.Value);
        Write(writer, Hash);
        foreach (var value in _values)
            Write(writer, value);
        Write(writer, Crc32C.Of(writer.WrittenSpan));
        return writer.ToArray();
    }

    /// <summary>Decodes the output of <see cref="Save"/>. Returns null if the bytes are damaged.</summary>
    public static RegisterState? Load(ReadOnlySpan<byte> saved)
    {
        if (
            saved.Length != (3 + KeysMax + 1) * 8
            || Crc32C.Of(saved[..^8]) != BinaryPrimitives.ReadUInt64LittleEndian(saved[^8..])
        )
            return null;
        var state = new RegisterState
        {
            Applied = new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(saved)),
            AppliedTerm = new Term(BinaryPrimitives.ReadUInt64LittleEndian(saved[8..])),
            Hash = (uint)BinaryPrimitives.ReadUInt64LittleEndian(saved[16..]),
        };
        for (var i = 0; i < KeysMax; i++)
            state._values[i] = BinaryPrimitives.ReadUInt64LittleEndian(saved[(24 + (8 * i))..]);
        return state;
    }

    private static void Write(ByteWriter writer, ulong value) =>
        BinaryPrimitives.WriteUInt64LittleEndian(writer.Take(8), value);
}
