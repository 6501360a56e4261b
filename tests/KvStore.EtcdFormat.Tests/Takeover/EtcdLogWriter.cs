using System.Buffers.Binary;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.EtcdFormat.Tests;

/// <summary>Writes a log in etcd's format. KvStore.Interop.Tests reads the logs of etcd itself.</summary>
internal sealed class EtcdLogWriter
{
    public const ulong Cluster = 0xc1;

    private readonly List<ByteWriter> _segments = [];
    private readonly ulong _member;
    private uint _checksum;

    public EtcdLogWriter(ulong member)
    {
        _member = member;
        Cut();
        Snapshot(0, 0);
    }

    public HardState State { get; private set; }

    public int Segments => _segments.Count;

    /// <summary>The number of bytes written to the last WAL segment so far.</summary>
    public int Offset => _segments[^1].WrittenCount;

    /// <summary>
    /// Encodes a protobuf message from numbers, strings and bytes. Like etcd, it also writes fields whose value is
    /// zero.
    /// </summary>
    public static byte[] Message(params (int Field, object Value)[] fields)
    {
        var message = new ByteWriter();
        foreach (var (field, value) in fields)
        {
            if (value is string or byte[])
            {
                message.WriteMessageField(field, value as byte[] ?? System.Text.Encoding.UTF8.GetBytes((string)value));
                continue;
            }

            message.WriteTag(field, Wire.WireType.Varint);
            message.WriteVarint(Convert.ToUInt64(value, System.Globalization.CultureInfo.InvariantCulture));
        }

        return message.ToArray();
    }

    public static string PathOf(string directory, int segment) => $"{directory}/{segment:x16}-{0:x16}.wal";

    public void Cut()
    {
        _segments.Add(new ByteWriter());
        Frame(Message((1, 4), (2, _checksum)));
        Record(1, Message((1, _member), (2, Cluster)));
        if (State != default)
            Save(State.Term.Value, State.Vote.Value, State.Commit.Value);
    }

    public void Entry(ulong term, ulong index, byte[] data, int type = 0) =>
        Record(2, Message((1, type), (2, term), (3, index), (4, data)));

    public void Save(ulong term, ulong vote, ulong commit)
    {
        State = new HardState(new Term(term), new MemberId(vote), new LogIndex(commit));
        Record(3, Message((1, term), (2, vote), (3, commit)));
    }

    public void Snapshot(ulong index, ulong term, ulong[]? voters = null, ulong[]? learners = null) =>
        Record(
            5,
            Message(
                (1, index),
                (2, term),
                (
                    3,
                    Message([
                        .. (voters ?? []).Select(id => (1, (object)id)),
                        .. (learners ?? []).Select(id => (2, (object)id)),
                    ])
                )
            )
        );

    public void Record(int type, byte[] data)
    {
        _checksum = Crc32C.Append(_checksum, data);
        Frame(Message((1, type), (2, _checksum), (3, data)));
    }

    /// <summary>The last segment ends with zeros, because etcd reserves its space.</summary>
    public void WriteTo(SimulatedDisk disk, string directory)
    {
        disk.CreateDirectory(directory);
        for (var i = 0; i < _segments.Count; i++)
            disk.WriteAll(
                PathOf(directory, i),
                [.. _segments[i].WrittenSpan, .. new byte[i == _segments.Count - 1 ? 2048 : 0]]
            );
    }

    private void Frame(byte[] record)
    {
        var padding = -record.Length & 7;
        Span<byte> frame = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(
            frame,
            (uint)record.Length | (padding == 0 ? 0 : (0x80UL | (uint)padding) << 56)
        );
        _segments[^1].Write([.. frame, .. record, .. new byte[padding]]);
    }
}
