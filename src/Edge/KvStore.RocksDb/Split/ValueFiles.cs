namespace KvStore.RocksDb;

/// <summary>Estimates how much of each file of values is dead, without reading values. One thread at a time.</summary>
/// <remarks>
/// A file's index charges each compressed block to the block's last key. A large value always ends its block, and a
/// small one does so with a chance that matches its size. So the sum over the dead keys follows their bytes, which
/// their number would not do. At worst, a live value hides the dead ones in its own block.
/// </remarks>
internal sealed class ValueFiles(ColumnFamily values)
{
    private Dictionary<string, ValueFile> _measured = [];
    private DeletionMarks _measuredMarks = DeletionMarks.None;

    /// <summary>The files in the order of their first revisions.</summary>
    public ValueFile[] Measure(DeletionMarks marks, CancellationToken closing)
    {
        var files = new List<ValueFile>();
        foreach (var table in values.Files())
        {
            closing.ThrowIfCancellationRequested();
            if (_measured.TryGetValue(table.Name, out var known))
                files.Add(AddNewMarks(known, _measuredMarks, marks));
            else
                files.Add(AddNewMarks(new ValueFile(table, DeadBytes: 0, MarkWords: 0), DeletionMarks.None, marks));
        }

        _measured = files.ToDictionary(static file => file.Table.Name);
        _measuredMarks = marks;
        return [.. files.OrderBy(static file => file.First)];
    }

    private ValueFile AddNewMarks(ValueFile file, DeletionMarks counted, DeletionMarks marks)
    {
        if (marks == counted)
            return file;
        Span<byte> key = stackalloc byte[RevisionKey.Bytes];
        var deadBytes = file.DeadBytes;
        var words = 0;
        foreach (var word in marks.Within(file.First, file.Last))
        {
            words++;
            var added = word.Without(counted.BitsOf(word.Group));
            foreach (var revision in added.Revisions())
            {
                RevisionKey.Write(revision, key);
                deadBytes += values.BytesChargedTo(key);
            }
        }

        return new ValueFile(file.Table, Math.Min(deadBytes, file.Bytes), words);
    }
}

/// <summary>A file of values, with the estimated bytes of its dead values, and the words of their marks.</summary>
internal sealed record ValueFile(TableFile Table, long DeadBytes, int MarkWords)
{
    public UInt128 First => RevisionKey.Nearest(Table.FirstKey);

    public UInt128 Last => RevisionKey.Nearest(Table.LastKey);

    public long Bytes => Table.Bytes;

    public long LiveBytes => Bytes - DeadBytes;
}
