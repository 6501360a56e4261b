using Google.Protobuf;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>Sorts the steps of a plan.</summary>
internal sealed class StepSorter(SortSpace space) : ExternalSorter<PlannedStep>(space)
{
    protected override long BytesOf(PlannedStep record) =>
        (long)record.Key.Length + (record.Wanted?.Value.Length ?? 0) + (record.Now?.Length ?? 0);

    protected override void WriteRecord(BinaryWriter writer, PlannedStep record)
    {
        writer.Write((byte)record.Action);
        WriteBytes(writer, record.Key.Span);
        writer.Write(record.SeenRevision);
        writer.Write(record.Wanted is not null);
        if (record.Wanted is not null)
            WriteBytes(writer, record.Wanted.ToByteArray());
        writer.Write(record.Now is not null);
        if (record.Now is not null)
            WriteBytes(writer, record.Now.Span);
        writer.Write(record.TtlSeconds);
        writer.Write(record.IsLeaseGone);
        writer.Write(record.Shrinks);
    }

    protected override PlannedStep ReadRecord(BinaryReader reader) =>
        new((PlannedAction)reader.ReadByte(), UnsafeByteOperations.UnsafeWrap(ReadBytes(reader)), reader.ReadInt64())
        {
            Wanted = reader.ReadBoolean() ? KeyValue.Parser.ParseFrom(ReadBytes(reader)) : null,
            Now = reader.ReadBoolean() ? UnsafeByteOperations.UnsafeWrap(ReadBytes(reader)) : null,
            TtlSeconds = reader.ReadInt64(),
            IsLeaseGone = reader.ReadBoolean(),
            Shrinks = reader.ReadBoolean(),
        };
}
