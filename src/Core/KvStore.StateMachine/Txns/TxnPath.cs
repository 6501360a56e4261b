using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// The branches that a transaction and its nested transactions take, depth first. As in etcd, they are chosen before
/// any operation runs, using the state before the transaction.
/// </summary>
internal sealed class TxnPath
{
    private readonly List<bool> _branches = [];
    private readonly ByteWriter _scratch = new();

    public bool this[int position] => _branches[position];

    public ReadOnlySpan<bool> Branches => System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_branches);

    /// <summary>The number of evaluated comparisons. Each reads the key space.</summary>
    public int Compares { get; private set; }

    /// <summary>The number of ranges in the chosen branches.</summary>
    public int Ranges { get; private set; }

    /// <summary>The number of puts and deletes in the chosen branches.</summary>
    public int Writes { get; private set; }

    /// <summary>False if a message in a chosen branch is invalid, or if there are too many levels.</summary>
    public bool TryChoose(MvccReader reader, in TxnFields txn)
    {
        _branches.Clear();
        Compares = 0;
        Ranges = 0;
        Writes = 0;
        return TryChoose(reader, txn, 0);
    }

    private bool TryChoose(MvccReader reader, in TxnFields txn, int depth)
    {
        if (depth > RequestValidator.NestedTxnsMax || !TryCompare(reader, txn, out var succeeded))
            return false;
        _branches.Add(succeeded);
        foreach (var encoded in txn.Branch(succeeded))
        {
            if (!OpFields.TryRead(encoded, out var op))
                return false;
            if (op.Kind == OpKind.Range)
                Ranges++;
            else if (op.Kind != OpKind.Txn)
                Writes++;
            else if (!TxnFields.TryRead(op.Request, out var nested) || !TryChoose(reader, nested, depth + 1))
                return false;
        }

        return true;
    }

    private bool TryCompare(MvccReader reader, in TxnFields txn, out bool succeeded)
    {
        succeeded = true;
        foreach (var encoded in txn.Compares)
        {
            if (!CompareFields.TryRead(encoded, out var compare))
                return false;
            if (!succeeded)
                continue;
            Compares++;
            succeeded = CompareEvaluator.Holds(reader, compare, _scratch);
        }

        return true;
    }
}

/// <summary>
/// Evaluates one Compare on the latest state of a reader. A missing key has version, revisions and lease zero, but
/// never a value. For a range, the comparison must be true for every key. An unknown result is always true, and an
/// unknown target compares as equal. These are etcd's rules, so clients get the same answers.
/// </summary>
internal static class CompareEvaluator
{
    /// <summary>
    /// True if the comparison holds. <paramref name="reader"/> must show the state before the transaction. <paramref
    /// name="scratch"/> is a buffer for stored pairs, and is overwritten.
    /// </summary>
    public static bool Holds(MvccReader reader, in CompareFields compare, ByteWriter scratch)
    {
        if (compare.End.IsEmpty)
        {
            return reader.TryGet(compare.Key, Revision.Zero, out var version)
                ? HoldsFor(reader, compare, version, scratch)
                : HoldsForMissing(compare);
        }

        var any = false;
        var cursor = reader.Seek(compare.Key, compare.End, Revision.Zero);
        while (cursor.MoveNext())
        {
            any = true;
            if (!HoldsFor(reader, compare, cursor.Version, scratch))
                return false;
        }

        return any || HoldsForMissing(compare);
    }

    private static bool HoldsForMissing(in CompareFields compare) =>
        compare.Target != CompareTargets.Value && Matches(compare.Result, Order(compare, default));

    private static bool HoldsFor(MvccReader reader, in CompareFields compare, in KeyVersion version, ByteWriter scratch)
    {
        if (compare.Target != CompareTargets.Value)
            return Matches(compare.Result, Order(compare, version));
        scratch.Clear();
        reader.CopyKeyValue(version, scratch);
        return Matches(compare.Result, KeyValueFields.ValueOf(scratch.WrittenSpan).SequenceCompareTo(compare.Value));
    }

    private static int Order(in CompareFields compare, in KeyVersion version) =>
        compare.Target switch
        {
            CompareTargets.Version => version.Version.CompareTo(compare.Number),
            CompareTargets.Create => version.Created.Value.CompareTo(compare.Number),
            CompareTargets.Mod => version.Modified.Main.Value.CompareTo(compare.Number),
            CompareTargets.Lease => version.Lease.Value.CompareTo(compare.Number),
            _ => 0,
        };

    private static bool Matches(int result, int order) =>
        result switch
        {
            CompareResults.Equal => order == 0,
            CompareResults.NotEqual => order != 0,
            CompareResults.Greater => order > 0,
            CompareResults.Less => order < 0,
            _ => true,
        };
}
