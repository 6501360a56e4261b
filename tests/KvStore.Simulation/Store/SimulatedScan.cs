using KvStore.Platform;

namespace KvStore.Simulation;

internal sealed class SimulatedScan : IStoreScan
{
    private readonly Stack<SortedBytes> _path = new();
    private readonly byte[] _toExclusive;
    private SortedBytes? _pair;
    private bool _disposed;

    public SimulatedScan(SortedBytes? root, ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
    {
        _toExclusive = toExclusive.ToArray();
        SortedBytes.Seek(root, fromInclusive, _path);
    }

    public Action? BeforeStep { get; init; }

    /// <summary>Gets the key that a step has reached, or the scan's bound at its end. It may throw.</summary>
    public Action<byte[]>? OnReached { get; init; }

    public ReadOnlySpan<byte> Key => Pair().Key;

    public ReadOnlySpan<byte> Value => Pair().Value;

    public bool MoveNext()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        BeforeStep?.Invoke();
        _pair = _path.Count == 0 ? null : SortedBytes.Pop(_path);
        var isInside =
            _pair is not null && (_toExclusive.Length == 0 || _pair.Key.AsSpan().SequenceCompareTo(_toExclusive) < 0);
        OnReached?.Invoke(isInside ? _pair!.Key : _toExclusive);
        if (isInside)
            return true;
        _pair = null;
        _path.Clear();
        return false;
    }

    public void Dispose() => _disposed = true;

    // Throws when the scan has no current pair, because a real cursor's memory would be invalid then.
    private SortedBytes Pair()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return _pair ?? throw new InvalidOperationException("a scan has a pair only after MoveNext returned true");
    }
}
