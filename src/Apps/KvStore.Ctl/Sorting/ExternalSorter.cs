using System.Buffers.Binary;

namespace KvStore.Ctl;

/// <summary>
/// Sorts any number of records by an external merge sort. Records with the same sort key keep the order in which they
/// were added. Whenever the records in memory reach <see cref="SortSpace.RunBytes"/>, they are sorted and appended to a
/// temporary file as one run. Add all records before reading.
/// </summary>
internal abstract class ExternalSorter<T>(SortSpace space) : IDisposable
{
    /// <summary>The memory of a record besides its keys and values.</summary>
    private const int RecordBytes = 250;

    private readonly List<(ReadOnlyMemory<byte> SortKey, T Record)> _recent = [];
    private readonly List<(long Start, long End)> _runs = [];
    private long _runBytes = space.RunBytes;
    private long _recentBytes;
    private Stream? _file;

    public bool IsDescending { get; init; }

    /// <summary>If no temporary file can be created, sort in memory instead of failing.</summary>
    public bool MayStayInMemory { get; init; }

    public long Count { get; private set; }

    /// <exception cref="CtlException">The temporary file cannot be written; the code is <c>Io</c>.</exception>
    public void Add(ReadOnlyMemory<byte> sortKey, T record)
    {
        Count++;
        _recent.Add((sortKey, record));
        _recentBytes += RecordBytes + sortKey.Length + BytesOf(record);
        if (_recentBytes >= _runBytes)
            WriteRun();
    }

    public void Add(long sortKey, T record)
    {
        var bytes = new byte[sizeof(long)];
        // With the sign bit inverted, the bytes sort as the numbers do.
        BinaryPrimitives.WriteInt64BigEndian(bytes, sortKey ^ long.MinValue);
        Add(bytes, record);
    }

    /// <summary>Returns the records in order. It can be called again.</summary>
    public IEnumerable<T> Read()
    {
        if (_file is null)
            return SortRecent().Select(static entry => entry.Record);
        if (_recent.Count > 0)
            WriteRun();
        return Merge(new BinaryReader(_file));
    }

    public void Dispose() => SortSpace.Discard(_file);

    protected static void WriteBytes(BinaryWriter writer, ReadOnlySpan<byte> bytes)
    {
        writer.Write(bytes.Length);
        writer.Write(bytes);
    }

    protected static byte[] ReadBytes(BinaryReader reader) => reader.ReadBytes(reader.ReadInt32());

    /// <summary>The bytes of the record's keys and values.</summary>
    protected abstract long BytesOf(T record);

    protected abstract void WriteRecord(BinaryWriter writer, T record);

    protected abstract T ReadRecord(BinaryReader reader);

    private int Compare(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) =>
        IsDescending ? other.Span.SequenceCompareTo(one.Span) : one.Span.SequenceCompareTo(other.Span);

    private IOrderedEnumerable<(ReadOnlyMemory<byte> SortKey, T Record)> SortRecent() =>
        _recent.OrderBy(static entry => entry.SortKey, Comparer<ReadOnlyMemory<byte>>.Create(Compare));

    private void WriteRun()
    {
        try
        {
            _file ??= space.CreateFile();
            var start = _file.Position;
            var writer = new BinaryWriter(_file);
            foreach (var (sortKey, record) in SortRecent())
            {
                WriteBytes(writer, sortKey.Span);
                WriteRecord(writer, record);
            }

            _file.Flush();
            _runs.Add((start, _file.Position));
            _recent.Clear();
            _recentBytes = 0;
        }
        catch (Exception failed) when (SortSpace.IsFileFailure(failed) && _file is null && MayStayInMemory)
        {
            _runBytes = long.MaxValue;
        }
        catch (Exception failed) when (SortSpace.IsFileFailure(failed))
        {
            throw new CtlException(
                ExitCode.Io,
                GoText.Of($"cannot write a temporary file ({failed.Message}); set TMPDIR to a folder with room")
            );
        }
    }

    /// <summary>Holds only the next sort key of each run in memory, because records can be large.</summary>
    private IEnumerable<T> Merge(BinaryReader reader)
    {
        var runEnds = new PriorityQueue<long, (byte[] SortKey, long RecordAt)>(
            Comparer<(byte[] SortKey, long RecordAt)>.Create(
                (one, other) =>
                    Compare(one.SortKey, other.SortKey) is not 0 and var order
                        ? order
                        : one.RecordAt.CompareTo(other.RecordAt)
            )
        );
        void QueueNextKey(long runEnd)
        {
            if (reader.BaseStream.Position == runEnd)
                return;
            var sortKey = ReadBytes(reader);
            runEnds.Enqueue(runEnd, (sortKey, reader.BaseStream.Position));
        }

        foreach (var (start, end) in _runs)
        {
            reader.BaseStream.Position = start;
            QueueNextKey(end);
        }

        while (runEnds.TryDequeue(out var end, out var next))
        {
            reader.BaseStream.Position = next.RecordAt;
            var record = ReadRecord(reader);
            QueueNextKey(end);
            yield return record;
        }
    }
}
