using Google.Protobuf;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>Sorts keys with their values, by key unless another sort key is given.</summary>
internal sealed class KeySorter(SortSpace space) : ExternalSorter<KeyRecord>(space)
{
    public void Add(KeyRecord record) => Add(record.Key.Memory, record);

    protected override long BytesOf(KeyRecord record) => record.Key.Length + record.Pair.Value.Length;

    protected override void WriteRecord(BinaryWriter writer, KeyRecord record)
    {
        WriteBytes(writer, record.Pair.ToByteArray());
        writer.Write(record.TtlSeconds);
        writer.Write(record.Line);
    }

    protected override KeyRecord ReadRecord(BinaryReader reader) =>
        new(KeyValue.Parser.ParseFrom(ReadBytes(reader)))
        {
            TtlSeconds = reader.ReadInt64(),
            Line = reader.ReadInt64(),
        };
}
