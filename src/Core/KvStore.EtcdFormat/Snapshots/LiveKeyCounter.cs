using System.Linq;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// Counts the keys that exist after a sequence of puts and deletions, exactly and in bounded memory. It writes the
/// changes to a temporary file, partitioned by the digest of their key, and then replays one partition at a time. If
/// that file cannot be written, it reads the original sequence several times instead. One thread.
/// </summary>
internal sealed class LiveKeyCounter(KeyCountOptions options) : IDisposable
{
    private const int Partitions = 256;

    private readonly List<KeyChange> _recent = [];

    /// <summary>For each run in the file: the offset at which each partition begins, and then the run's end.</summary>
    private readonly List<long[]> _runs = [];
    private readonly long[] _changesOfPartition = new long[Partitions];
    private readonly HashSet<KeyDigest> _live = [];
    private KeyChange[] _buffer = [];
    private IFile? _file;
    private bool _hasFileFailed;

    public void Add(KeyChange change)
    {
        _changesOfPartition[PartitionOf(change)]++;
        if (_hasFileFailed)
            return;
        _recent.Add(change);
        if (_recent.Count == options.RunChanges)
            WriteRun();
    }

    /// <param name="again">The added changes. They are read only if the temporary file has failed.</param>
    public long Count(IEnumerable<KeyChange> again)
    {
        if (_runs.Count > 0 && _recent.Count > 0)
            WriteRun();
        if (_hasFileFailed)
            return CountInPasses(again, _changesOfPartition.Sum());
        if (_runs.Count == 0)
            return CountInPasses(_recent, _recent.Count);
        var longest = _changesOfPartition.Max();
        return Enumerable.Range(0, Partitions).Sum(partition => CountInPasses(Read(partition), longest));
    }

    public void Dispose() => _file?.Dispose();

    private static int PartitionOf(KeyChange change) => (int)((change.Key.Low >> 1) % Partitions);

    /// <summary>Appends the recent changes to the file, by partition and within that in their own order.</summary>
    private void WriteRun()
    {
        var next = new int[Partitions + 1];
        foreach (var change in _recent)
            next[PartitionOf(change) + 1]++;
        for (var partition = 1; partition <= Partitions; partition++)
            next[partition] += next[partition - 1];
        var start = _runs.Count == 0 ? 0 : _runs[^1][Partitions];
        _runs.Add(Array.ConvertAll(next, place => start + ((long)place * KeyChange.Bytes)));

        if (_buffer.Length == 0)
            _buffer = new KeyChange[options.RunChanges];
        foreach (var change in _recent)
            _buffer[next[PartitionOf(change)]++] = change;
        try
        {
            _file ??= options.CreateFile();
            _file.WriteAt(start, MemoryMarshal.AsBytes(_buffer.AsSpan(0, _recent.Count)));
        }
        catch (StorageException)
        {
            _hasFileFailed = true;
            _file?.Dispose();
            _file = null;
        }

        _recent.Clear();
    }

    private IEnumerable<KeyChange> Read(int partition)
    {
        foreach (var run in _runs)
        {
            var bytes = (int)(run[partition + 1] - run[partition]);
            if (_file!.ReadAt(run[partition], MemoryMarshal.AsBytes(_buffer.AsSpan())[..bytes]) != bytes)
                throw new StorageException(StorageFailure.Io, "a temporary file has lost its end");
            for (var i = 0; i < bytes / KeyChange.Bytes; i++)
                yield return _buffer[i];
        }
    }

    /// <summary>Reads the changes once for each range of digests whose keys fit into memory.</summary>
    private long CountInPasses(IEnumerable<KeyChange> changes, long changesMax)
    {
        // A set that grows by doubling would need three times the memory for a moment.
        _live.EnsureCapacity((int)Math.Min(changesMax, options.KeysMax + 1L));
        var count = 0L;
        var first = 0UL;
        var width = ulong.MaxValue;
        while (true)
        {
            var last = Replay(changes, first, first + Math.Min(width, ulong.MaxValue - first));
            count += _live.Count;
            if (last == ulong.MaxValue)
                return count;
            width = last - first;
            first = last + 1;
        }
    }

    /// <summary>
    /// Collects the live keys of a range of digests. It lowers the range's end while they do not fit, and returns that
    /// end.
    /// </summary>
    private ulong Replay(IEnumerable<KeyChange> changes, ulong first, ulong last)
    {
        _live.Clear();
        foreach (var change in changes)
        {
            if (change.Key.High < first || change.Key.High > last)
                continue;
            if (change.IsDeletion)
                _live.Remove(change.Key);
            else
                _live.Add(change.Key);
            while (_live.Count > options.KeysMax && last > first)
            {
                last -= ((last - first) / 8) + 1;
                _live.RemoveWhere(key => key.High > last);
            }
        }

        return last;
    }
}

/// <summary>127 bits of a key's SHA-256, so that long keys need no more memory than short ones.</summary>
internal readonly record struct KeyDigest(ulong High, ulong Low);

/// <summary>A put or a deletion of a key. The bit that the key's digest leaves free marks a deletion.</summary>
internal readonly struct KeyChange
{
    public const int Bytes = 2 * sizeof(ulong);

    private readonly ulong _high;
    private readonly ulong _low;

    public KeyChange(ReadOnlySpan<byte> key, bool isDeletion)
    {
        Span<ulong> digest = stackalloc ulong[SHA256.HashSizeInBytes / sizeof(ulong)];
        SHA256.HashData(key, MemoryMarshal.AsBytes(digest));
        _high = digest[0];
        _low = isDeletion ? digest[1] | 1 : digest[1] & ~1UL;
    }

    public KeyDigest Key => new(_high, _low & ~1UL);

    public bool IsDeletion => (_low & 1) != 0;
}

/// <summary>The memory and the disk with which the keys of a snapshot are counted.</summary>
public sealed record KeyCountOptions
{
    /// <summary>The memory that one key takes while it is counted.</summary>
    public const int KeyBytes = 32;

    /// <summary>
    /// Creates an empty temporary file, which gets 16 bytes for each version of a key. It and the file's writes may
    /// throw <see cref="StorageException"/>; counting then takes longer.
    /// </summary>
    public Func<IFile> CreateFile { get; init; } =
        static () => throw new StorageException(StorageFailure.NotSupported, "there is no temporary folder");

    /// <summary>
    /// The most keys in memory. Without a temporary file, each pass over the snapshot counts this many.
    /// </summary>
    public int KeysMax { get; init; } = 2_000_000;

    /// <summary>
    /// The changes in one write to the temporary file. They take 2 MiB, so a partition is read back in parts of 8 KiB.
    /// </summary>
    public int RunChanges { get; init; } = 128 * 1024;
}
