using System.Collections.Concurrent;
using System.Numerics;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Counts the dead bytes in each file of values. When a file has its first deletion mark, it is read once for its
/// <see cref="ValueSizes"/>. Nothing of this is stored, so the count is also right after a crash, and for the files of
/// other releases. One thread at a time.
/// </summary>
internal sealed class ValueFiles(SplitFamilies families, ColumnFamily values)
{
    /// <summary>The files after this revision were flushed since the last call of <see cref="Measure"/>.</summary>
    private UInt128 _lastRevision = LastRevisionOf(values.Files().Select(static table => new ValueFile(table)));

    /// <summary>The names of the files that could not be read. Any thread may clear them.</summary>
    private readonly ConcurrentDictionary<string, bool> _unreadable = [];

    private Dictionary<string, ValueFile> _measured = [];
    private DeletionMarks _measuredMarks = DeletionMarks.None;

    /// <summary>The files in the order of their first revisions.</summary>
    /// <param name="oldBytesMax">
    /// A call reads as much as was flushed since the last call, so that it keeps up with the writer, and this much
    /// more. The rest waits for the next call, because it may be gigabytes that are in no cache.
    /// </param>
    /// <param name="closing">Ends the reading.</param>
    public ValueFile[] Measure(long oldBytesMax, CancellationToken closing)
    {
        var files = List();
        var flushedBytes = files.Where(file => file.Last > _lastRevision).Sum(static file => file.Bytes);
        _lastRevision = LastRevisionOf(files);
        var readBytes = 0L;
        foreach (var file in files.Where(NeedsCounting).OrderByDescending(static file => file.Marks))
        {
            if (readBytes - flushedBytes >= oldBytesMax)
                break;
            readBytes += file.Bytes;
            Read(file, scan =>
                _measured[file.Table.Name] = Count(file with { Sizes = ValueSizes.Read(scan, closing) }, _measuredMarks)
            );
        }

        return InOrder();
    }

    public bool NeedsCounting(ValueFile file) => file.IsUncounted && !IsUnreadable(file);

    public bool IsUnreadable(ValueFile file) => _unreadable.ContainsKey(file.Table.Name);

    /// <summary>Any thread.</summary>
    public void ForgetUnreadable() => _unreadable.Clear();

    /// <summary>
    /// Call this before a file is rewritten. RocksDB refuses all writes once a merge has met damage, whereas this read
    /// only throws (DAMAGE-2).
    /// </summary>
    public void RequireReadable(ValueFile file, CancellationToken closing) => Read(file, scan =>
        {
            while (scan.MoveNext())
                closing.ThrowIfCancellationRequested();
        });

    /// <summary>Like <see cref="Measure"/>, but reads no file.</summary>
    public ValueFile[] List()
    {
        var marks = families.Marks;
        _measured = values.Files().ToDictionary(static table => table.Name, table => Update(table, marks));
        _measuredMarks = marks;
        return InOrder();
    }

    private static UInt128 LastRevisionOf(IEnumerable<ValueFile> files) =>
        files.Select(static file => file.Last).DefaultIfEmpty().Max();

    private void Read(ValueFile file, Action<RocksScan> read)
    {
        try
        {
            using var scan = families.ScanStoredValues(file.First, file.Last);
            read(scan);
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            _unreadable[file.Table.Name] = true;
            throw;
        }
    }

    private ValueFile[] InOrder() => [.. _measured.Values.OrderBy(static file => file.First)];

    private ValueFile Update(TableFile table, DeletionMarks marks)
    {
        if (!_measured.TryGetValue(table.Name, out var known))
            return Count(new ValueFile(table), marks);
        var isUnchanged =
            marks == _measuredMarks || WordsOf(known, marks).SequenceEqual(WordsOf(known, _measuredMarks));
        return isUnchanged ? known : Count(known, marks);
    }

    private static ValueFile Count(ValueFile file, DeletionMarks marks)
    {
        var words = WordsOf(file, marks).ToList();
        return file with
        {
            MarkWords = words.Count,
            Marks = words.Sum(static word => BitOperations.PopCount(word.Bits)),
            UncompressedDeadBytes = file.Sizes?.BytesOf(words) ?? 0,
        };
    }

    private static IEnumerable<MarkWord> WordsOf(ValueFile file, DeletionMarks marks) =>
        marks.Within(file.First, file.Last);
}

/// <summary>A file of values, and how much of it is dead. Until the file is read, all of it counts as live.</summary>
internal sealed record ValueFile(TableFile Table)
{
    public int Marks { get; init; }

    public int MarkWords { get; init; }

    public ValueSizes? Sizes { get; init; }

    public long UncompressedDeadBytes { get; init; }

    public bool IsUncounted => Marks > 0 && Sizes is null;

    public UInt128 First => RevisionKey.Nearest(Table.FirstKey);

    public UInt128 Last => RevisionKey.Nearest(Table.LastKey);

    public long Bytes => Table.Bytes;

    /// <summary>The dead values' share of the file, as if all of its values compressed equally well.</summary>
    public long DeadBytes =>
        UncompressedDeadBytes == 0 ? 0 : (long)(Bytes * ((double)UncompressedDeadBytes / Sizes!.TotalBytes));

    public long LiveBytes => Bytes - DeadBytes;

    /// <summary>What a rewrite writes if only the dead values compress.</summary>
    public long LiveBytesMax => Sizes is null ? Bytes : Math.Min(Bytes, Sizes.TotalBytes - UncompressedDeadBytes);
}
