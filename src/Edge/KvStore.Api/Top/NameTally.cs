using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Protocol.Tops;

namespace KvStore.Api;

/// <summary>
/// Counts uses for at most n names. With more names, it keeps at least those with over 1/(n+1) of the uses
/// (Misra-Gries). Their counts are then too low, so the caller must count all uses again.
/// </summary>
internal sealed class NameTally(int namesMax)
{
    private readonly Dictionary<ReadOnlyMemory<byte>, UseCounts> _counts = new(NameComparer.Instance);
    private bool _isSecondCount;

    public bool IsTruncated { get; private set; }

    public IReadOnlyDictionary<ReadOnlyMemory<byte>, UseCounts> Counts => _counts;

    public void Add(ReadOnlyMemory<byte> name, UseKinds kinds, long bytes)
    {
        ref var counts = ref _isSecondCount || _counts.Count >= namesMax
            ? ref CollectionsMarshal.GetValueRefOrNullRef(_counts, name)
            : ref CollectionsMarshal.GetValueRefOrAddDefault(_counts, name, out _);
        if (!Unsafe.IsNullRef(ref counts))
            counts.Add(kinds, bytes);
        else if (!_isSecondCount)
            DropRareNames();
    }

    /// <summary>
    /// Adds a name to the report even if it has no uses. Call this after the uses have been counted for the first time.
    /// </summary>
    public void Include(ReadOnlyMemory<byte> name) => _counts.TryAdd(name, default);

    /// <summary>
    /// Sets all counts to zero, so that the uses can be counted again exactly. From now on, only names already in the
    /// tally are counted.
    /// </summary>
    public void BeginSecondCount()
    {
        _isSecondCount = true;
        foreach (var name in _counts.Keys)
            CollectionsMarshal.GetValueRefOrNullRef(_counts, name) = default;
    }

    private void DropRareNames()
    {
        IsTruncated = true;
        foreach (var (name, counts) in _counts)
        {
            if (counts.Weight == 1)
                _counts.Remove(name);
            else
                CollectionsMarshal.GetValueRefOrNullRef(_counts, name).Weight--;
        }
    }
}

/// <summary>The counters of one prefix, user or client.</summary>
internal struct UseCounts
{
    private long _writtenBytes;
    private long _readBytes;
    private int _calls;
    private int _errors;
    private int _writes;
    private int _reads;
    private int _watchers;
    private int _newWatchers;

    /// <summary>The Misra-Gries counter: rises with each use, and falls when a new name finds the tally full.</summary>
    public int Weight { get; set; }

    public void Add(UseKinds kinds, long bytes)
    {
        Weight++;
        _calls += One(UseKinds.Call);
        _errors += One(UseKinds.Error);
        _writes += One(UseKinds.Write);
        _reads += One(UseKinds.Read);
        _watchers += One(UseKinds.Watcher);
        _newWatchers += One(UseKinds.NewWatcher);
        _writtenBytes += One(UseKinds.Write) * bytes;
        _readBytes += One(UseKinds.Read) * bytes;

        int One(UseKinds kind) => (kinds & kind) == 0 ? 0 : 1;
    }

    public readonly TopRow ToRow(ReadOnlySpan<byte> name) =>
        new()
        {
            Name = Google.Protobuf.ByteString.CopyFrom(name),
            Calls = _calls,
            Errors = _errors,
            Writes = _writes,
            Reads = _reads,
            Watchers = _watchers,
            NewWatchers = _newWatchers,
            WrittenBytes = _writtenBytes,
            ReadBytes = _readBytes,
        };
}
