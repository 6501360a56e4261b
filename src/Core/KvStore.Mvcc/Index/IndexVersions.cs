using System.Threading;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Publishes versions of the index, and frees memory that no open view can reach any more. Any thread may call
/// <see cref="Hold"/>; everything else runs on the Apply thread.
/// </summary>
internal sealed class IndexVersions
{
    // Limits for the pool of empty RetiredLists. Two lists are enough unless many views close at once. Lists that a
    // large batch has grown are not pooled.
    private const int SpareMax = 8;
    private const int SpareCapacityMax = 4096;

    private readonly IndexSlabs _slabs;

    /// <summary>The versions in use, oldest first. The last one is the published version.</summary>
    private readonly List<IndexVersion> _held = [];

    /// <summary>
    /// Emptied <see cref="RetiredList"/> objects from index versions that were freed. New versions reuse them, so that
    /// a commit creates as little garbage as possible.
    /// </summary>
    private readonly Stack<RetiredList> _spare = new();
    private IndexVersion _published;

    public IndexVersions(IndexSlabs slabs, IndexRoot root, Revision current, Revision compacted)
    {
        _slabs = slabs;
        _published = new IndexVersion(number: 0, root, current, compacted, new RetiredList());
        _held.Add(_published);
    }

    /// <summary>The newest published version. Apply thread only.</summary>
    public IndexVersion Published => _published;

    /// <summary>The oldest version that a view may still read, according to the last <see cref="Reclaim"/>.</summary>
    public IndexVersion OldestHeld => _held[0];

    public int HeldCount => _held.Count;

    /// <summary>Returns the newest version and holds it for the caller. Thread-safe.</summary>
    public IndexVersion Hold()
    {
        while (true)
        {
            // If the version can no longer be held, a newer one has just been published: read again.
            var version = Volatile.Read(ref _published);
            if (version.TryHold())
                return version;
        }
    }

    public void Publish(long number, IndexRoot root, Revision current, Revision compacted, RetiredList retired)
    {
        var last = _published;
        Check.That(
            number > last.Number && current >= last.Current && compacted >= last.Compacted,
            "published revisions never decrease"
        );
        var emptyList = _spare.TryPop(out var spare) ? spare : new RetiredList();
        var next = new IndexVersion(number, root, current, compacted, emptyList);
        retired.MoveTo(last.Retired);
        _held.Add(next);
        Volatile.Write(ref _published, next);
        last.Release();
        Reclaim();
    }

    public void Reclaim()
    {
        IndexVersion? older = null;
        var kept = 0;
        for (var i = 0; i < _held.Count; i++)
        {
            var version = _held[i];
            if (version.IsHeld)
            {
                _held[kept++] = version;
                older = version;
            }
            else
            {
                version.Retired.Release(_slabs, older?.Retired, older?.Number ?? 0);
                Spare(version.Retired);
            }
        }

        _held.RemoveRange(kept, _held.Count - kept);
    }

    private void Spare(RetiredList list)
    {
        if (_spare.Count < SpareMax && list.Capacity <= SpareCapacityMax)
            _spare.Push(list);
    }
}

/// <summary>
/// A published state of the store, with a reference count: one for each open view, plus one while it is the newest
/// state.
/// </summary>
internal sealed class IndexVersion
{
    private int _holders = 1;

    public IndexVersion(long number, IndexRoot root, Revision current, Revision compacted, RetiredList retired)
    {
        Retired = retired;
        Number = number;
        Root = root;
        Current = current;
        Compacted = compacted;
    }

    public long Number { get; }

    public IndexRoot Root { get; }

    public Revision Current { get; }

    public Revision Compacted { get; }

    /// <summary>
    /// Nodes, records and keys that newer versions no longer use, but this or an older version may. Apply thread only.
    /// </summary>
    public RetiredList Retired { get; }

    /// <summary>True if a view holds this version. Valid only for the currently published version.</summary>
    public bool HasReaders => Volatile.Read(ref _holders) > 1;

    /// <summary>The number of open views of this version. Any thread; the number may change at any time.</summary>
    public int Readers => Math.Max(Volatile.Read(ref _holders) - 1, 0);

    public bool IsHeld => Volatile.Read(ref _holders) > 0;

    /// <summary>
    /// Takes a reference to this version. False if its reference count is already zero: the version may then be freed
    /// at any moment, and a newer one has been published. Thread-safe.
    /// </summary>
    public bool TryHold()
    {
        var holders = Volatile.Read(ref _holders);
        while (holders > 0)
        {
            var seen = Interlocked.CompareExchange(ref _holders, holders + 1, holders);
            if (seen == holders)
                return true;
            holders = seen;
        }

        return false;
    }

    /// <summary>Gives up one hold on this version. Any thread.</summary>
    public void Release() =>
        Check.That(Interlocked.Decrement(ref _holders) >= 0, "a version is released as often as it is held");
}
