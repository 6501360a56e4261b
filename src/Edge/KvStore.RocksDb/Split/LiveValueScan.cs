using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>Scans the family of values, and skips those that are marked as deleted.</summary>
internal sealed class LiveValueScan(RocksScan values, DeletionMarks marks) : IStoreScan
{
    /// <summary>Adjacent revisions share a word, so the last word saves most searches.</summary>
    private MarkWord? _word;

    public ReadOnlySpan<byte> Key => values.Key;

    public ReadOnlySpan<byte> Value => values.Value;

    public bool MoveNext()
    {
        while (values.MoveNext())
        {
            if (!IsDeleted())
                return true;
        }

        return false;
    }

    public void Dispose() => values.Dispose();

    private bool IsDeleted()
    {
        if (marks.WordCount == 0 || !RevisionKey.TryRead(values.Key, out var revision))
            return false;
        var mark = MarkWord.Of(revision);
        if (_word?.Group != mark.Group)
            _word = new MarkWord(mark.Group, marks.BitsOf(mark.Group));
        return (_word!.Value.Bits & mark.Bits) != 0;
    }
}
