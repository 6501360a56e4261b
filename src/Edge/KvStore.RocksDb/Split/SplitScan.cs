using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>Scans both families of the split layout: the values take the place of the tables' deletion marks.</summary>
internal sealed class SplitScan(RocksScan tables, IStoreScan values) : IStoreScan
{
    private Part _part = Part.BeforeValues;

    private enum Part
    {
        BeforeValues,
        Values,
        AfterValues,
    }

    public ReadOnlySpan<byte> Key => _part == Part.Values ? values.Key : tables.Key;

    public ReadOnlySpan<byte> Value => _part == Part.Values ? values.Value : tables.Value;

    public bool MoveNext()
    {
        if (_part == Part.BeforeValues)
        {
            if (tables.MoveNext() && tables.Key.SequenceCompareTo(RevisionKey.TableStart) < 0)
                return true;
            _part = Part.Values;
        }

        if (_part == Part.Values)
        {
            if (values.MoveNext())
                return true;
            _part = Part.AfterValues;
            tables.ContinueAt(RevisionKey.TableEnd);
        }

        return tables.MoveNext();
    }

    public void Dispose()
    {
        tables.Dispose();
        values.Dispose();
    }
}
