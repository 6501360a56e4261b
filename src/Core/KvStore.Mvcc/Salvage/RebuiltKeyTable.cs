using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Shows a store whose key table is damaged, and whose revision table is sound. Each row of the key table follows from
/// a stored pair, so nothing is lost. The rows are kept in memory.
/// </summary>
public sealed class RebuiltKeyTable : SalvagedStore
{
    private readonly List<(byte[] Key, byte[] Value)> _rows = [];

    /// <summary>Reads all pairs. <paramref name="onStep"/> is called often, and may throw.</summary>
    public RebuiltKeyTable(IOrderedStore damaged, Action onStep)
        : base(damaged, StoreKeys.KeyTable)
    {
        var batch = new StoreBatch();
        var scratch = new ByteWriter();
        using var scan = StoredRevisions.Scan(damaged);
        while (scan.MoveNext())
        {
            batch.Clear();
            StoredRevisions.Copy(scan, batch, scratch);
            for (var row = batch.Read(); row.MoveNext(); )
            {
                if (!StoredRevisions.IsPair(row.Key))
                    _rows.Add((row.Key.ToArray(), row.Value.ToArray()));
            }

            onStep();
        }

        _rows.Sort(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key));
    }

    private protected override IStoreScan ScanTable() => new RowScan(_rows);

    private sealed class RowScan(List<(byte[] Key, byte[] Value)> rows) : IStoreScan
    {
        private int _at = -1;

        public ReadOnlySpan<byte> Key => rows[_at].Key;

        public ReadOnlySpan<byte> Value => rows[_at].Value;

        public bool MoveNext() => ++_at < rows.Count;

        public void Dispose()
        {
            // The rows belong to the table.
        }
    }
}
