using KvStore.EtcdFormat;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>Sorts versions of a snapshot's keys. Their values stay in the snapshot.</summary>
internal sealed class SnapshotKeySorter(SortSpace space) : ExternalSorter<SnapshotKey>(space)
{
    protected override long BytesOf(SnapshotKey record) => record.Key.Length;

    protected override void WriteRecord(BinaryWriter writer, SnapshotKey record)
    {
        WriteBytes(writer, record.Key.Span);
        writer.Write7BitEncodedInt64(record.CreateRevision);
        writer.Write7BitEncodedInt64(record.Modified.Main.Value);
        writer.Write7BitEncodedInt64(record.Modified.Sub);
        writer.Write7BitEncodedInt64(record.Version);
        writer.Write7BitEncodedInt64(record.Lease);
        writer.Write(record.IsDeleted);
        writer.Write7BitEncodedInt64(record.RecordAt);
        writer.Write7BitEncodedInt(record.RecordBytes);
    }

    protected override SnapshotKey ReadRecord(BinaryReader reader) =>
        new(
            Key: ReadBytes(reader),
            CreateRevision: reader.Read7BitEncodedInt64(),
            Modified: new ItemRevision(new Revision(reader.Read7BitEncodedInt64()), reader.Read7BitEncodedInt64()),
            Version: reader.Read7BitEncodedInt64(),
            Lease: reader.Read7BitEncodedInt64()
        )
        {
            IsDeleted = reader.ReadBoolean(),
            RecordAt = reader.Read7BitEncodedInt64(),
            RecordBytes = reader.Read7BitEncodedInt(),
        };
}
