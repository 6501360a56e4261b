using System.Runtime.InteropServices;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The prev_kvs of the next events to encode, which are read from the store as one batch. Add their addresses, call
/// <see cref="Read"/>, and then look the pairs up. Owned by the Watch lane.
/// </summary>
internal sealed class PreviousPairs
{
    /// <summary>
    /// A batch takes as much memory as one frame. Only a pair that is larger by itself exceeds the limit.
    /// </summary>
    internal const int BytesMax = 256 << 10;

    /// <summary>Limits the tables of a batch of tiny pairs.</summary>
    internal const int PairsMax = 1024;

    private readonly List<PairAddress> _addresses = [];
    private readonly Dictionary<PairAddress, int> _starts = [];
    private readonly ByteWriter _pairs = new();
    private int _bytes;

    public ReadOnlySpan<byte> this[PairAddress address] => _pairs.WrittenSpan.Slice(_starts[address], address.Bytes);

    public bool Contains(PairAddress address) => _starts.ContainsKey(address);

    /// <summary>False if the batch is full. The first address always fits.</summary>
    public bool TryAdd(PairAddress address)
    {
        // If a transaction puts a key and then deletes it, both events have the same prev_kv.
        if (Contains(address))
            return true;
        var fits = _addresses.Count < PairsMax && address.Bytes <= BytesMax - _bytes;
        if (!fits && _addresses.Count > 0)
            return false;
        _addresses.Add(address);
        _starts.Add(address, _bytes);
        _bytes += address.Bytes;
        return true;
    }

    public void Read(IWatchHistoryView view)
    {
        _pairs.Reserve(_bytes);
        try
        {
            view.CopyPairs(CollectionsMarshal.AsSpan(_addresses), _pairs);
        }
        catch (StorageException)
        {
            // The next watcher must not take the incomplete batch for the pairs.
            Clear();
            throw;
        }

        Check.That(_pairs.WrittenCount == _bytes, "a batch of previous pairs is read once and completely");
    }

    public void Clear()
    {
        _addresses.Clear();
        _starts.Clear();
        _pairs.Clear(keptBytesMax: BytesMax);
        _bytes = 0;
    }
}
