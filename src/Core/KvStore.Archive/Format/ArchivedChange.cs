using System.Text;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Archive;

/// <summary>
/// What one log entry has changed. It is made from the entry's store writes, never from its request, so it has no auth
/// token, and a restore need not execute it. Its bytes are valid until the reader moves to the next object.
/// </summary>
public sealed class ArchivedChange
{
    /// <summary>
    /// The protobuf field number of a change in a segment's body. The constants below number the fields inside a
    /// change.
    /// </summary>
    private const int ChangeField = 1;

    private const int IndexField = 1;
    private const int TimeField = 2;
    private const int RevisionField = 3;
    private const int UserField = 4;
    private const int PairField = 5;
    private const int RecordField = 6;
    private const int CompactedField = 7;
    private const int DatedLateField = 16;

    private readonly List<ArchivedVersion> _versions = [];
    private readonly List<ArchivedRecord> _records = [];

    /// <summary>The state after the change.</summary>
    public ArchivePosition At { get; private set; }

    /// <summary>
    /// True if the timestamp is only an upper bound: the change may have happened at any time since the previous
    /// change.
    /// </summary>
    public bool IsDatedLate { get; private set; }

    /// <summary>
    /// The user who made the change. Empty without authentication, and for the cluster's own changes, such as a lease's
    /// expiry.
    /// </summary>
    public string User { get; private set; } = "";

    public IReadOnlyList<ArchivedVersion> Versions => _versions;

    public IReadOnlyList<ArchivedRecord> Records => _records;

    /// <summary>Zero unless the change is a compaction.</summary>
    public Revision Compacted { get; private set; }

    /// <summary>
    /// Encodes the store writes of one log entry; writes nothing if it changed nothing. Returns false if it stopped
    /// early because the results exceed <paramref name="bytesMax"/>.
    /// </summary>
    internal static bool WriteResults(ByteWriter results, ref StoreBatch.Reader rows, int bytesMax)
    {
        while (rows.MoveNext())
        {
            if (StoredRevisions.IsPair(rows.Key))
                results.WriteMessageField(PairField, rows.Value);
            else if (ArchivedRecord.TableOf(rows.Key) is { } table)
                ArchivedRecord.Write(
                    results,
                    RecordField,
                    table,
                    rows.Key,
                    rows.Value,
                    isDeleted: rows.Operation == StoreBatch.Operation.Delete
                );
            else if (StoredRevisions.CompactionOf(rows.Key, rows.Value) is { } compacted)
                results.WriteInt64Field(CompactedField, compacted.Value);
            if (results.WrittenCount > bytesMax)
                return false;
        }

        return true;
    }

    /// <summary>Appends the user name from an encoded <see cref="Caller"/> to the results.</summary>
    internal static void WriteUser(ByteWriter results, ReadOnlySpan<byte> caller)
    {
        while (!caller.IsEmpty && Wire.TryReadField(ref caller, out var field, out _, out _, out var name))
        {
            if (field == Protocol.Commands.Caller.UserFieldNumber)
                results.WriteBytesField(UserField, name);
        }
    }

    /// <summary>
    /// Begins a change in the body of a segment. Returns the space that the caller fills with the change's results (its
    /// encoded store writes).
    /// </summary>
    internal static Span<byte> Begin(ByteWriter body, ArchivePosition at, bool isDatedLate, int resultBytes)
    {
        ReadOnlySpan<ulong> numbers = [at.Index.Value, (ulong)ArchiveTimes.ToMicros(at.Time), (ulong)at.Revision.Value];
        // The "dated late" field takes three bytes, because tags from field 16 on have two.
        var length = resultBytes + (isDatedLate ? 3 : 0);
        foreach (var number in numbers)
            length += 1 + Wire.VarintSize(number);
        body.WriteTag(ChangeField, Wire.WireType.LengthDelimited);
        body.WriteVarint((ulong)length);
        for (var i = 0; i < numbers.Length; i++)
        {
            body.WriteTag(IndexField + i, Wire.WireType.Varint);
            body.WriteVarint(numbers[i]);
        }

        body.WriteBoolField(DatedLateField, isDatedLate);
        return body.Take(resultBytes);
    }

    /// <summary>Reads the changes of a segment, and checks them against the segment's header.</summary>
    internal static IEnumerable<ArchivedChange> ReadAll(ArchiveFrame segment, ReadOnlyMemory<byte> body)
    {
        var fields = new BodyReader(segment.Source, body);
        var last = segment.Header.After;
        while (fields.MoveNext())
        {
            var change = fields.Field == ChangeField ? Read(fields.Nested) : throw fields.Unknown();
            if (change.At.Index <= last || change.At.Index > segment.Header.End.Index)
                throw fields.Invalid("its changes are out of order");
            last = change.At.Index;
            yield return change;
        }

        if (last != segment.Header.End.Index)
            throw fields.Invalid("its last change is missing");
    }

    private static ArchivedChange Read(BodyReader fields)
    {
        var change = new ArchivedChange();
        while (fields.MoveNext(ArchivedRecord.SettingsField))
        {
            switch (fields.Field)
            {
                case IndexField:
                    change.At = change.At with { Index = new LogIndex((ulong)fields.Number) };
                    break;
                case TimeField:
                    change.At = change.At with { Time = ArchiveTimes.FromMicros(fields.Number) };
                    break;
                case RevisionField:
                    change.At = change.At with { Revision = new Revision(fields.Number) };
                    break;
                case UserField:
                    change.User = Encoding.UTF8.GetString(fields.Bytes.Span);
                    break;
                case PairField:
                    change._versions.Add(new ArchivedVersion(default, fields.Bytes));
                    break;
                case RecordField or ArchivedRecord.SettingsField:
                    change._records.Add(ArchivedRecord.Read(fields.Nested));
                    break;
                case CompactedField:
                    change.Compacted = new Revision(fields.Number);
                    break;
                case DatedLateField:
                    change.IsDatedLate = fields.Number != 0;
                    break;
                default:
                    throw fields.Unknown();
            }
        }

        for (var i = 0; i < change._versions.Count; i++)
        {
            var numbered = change._versions[i] with { Revision = new ItemRevision(change.At.Revision, i) };
            change._versions[i] = numbered.Checked(fields);
        }
        if (change.Compacted < Revision.Zero || change.Compacted > change.At.Revision)
            throw fields.Invalid("a compaction has an invalid revision");
        return change;
    }
}
