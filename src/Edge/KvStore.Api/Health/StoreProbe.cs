using KvStore.Grpc;
using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Reads a different stored key-value pair for each health check. The index and recently read pairs are in memory, so
/// they would not reveal lost files. Thread-safe.
/// </summary>
internal sealed class StoreProbe
{
    public const string NoAnswer = "the store does not answer";

    /// <summary>
    /// A probe skips up to this many keys, to reach another block: neighbouring keys often share a block, which is read
    /// whole.
    /// </summary>
    private const int KeysSkippedMax = 100;

    /// <summary>A read that takes longer means that the disk hangs. Later checks then fail at once.</summary>
    private static readonly TimeSpan _readTimeout = TimeSpan.FromSeconds(1);

    private static readonly byte[] _beginning = [0];

    private readonly IKvNode _node;
    private readonly BackgroundRead<Outcome> _probe;

    // Probes that run at once may read the same pair, which is harmless.
    private volatile Position _position = new(_beginning);

    public StoreProbe(IKvNode node)
    {
        _node = node;
        _probe = new(_ => Read(), _readTimeout) { Last = new Outcome(Failure: null) };
    }

    /// <summary>Why the store cannot be read; null if it can.</summary>
    public async ValueTask<string?> ReadAsync()
    {
        if (_probe.IsIdle && TryReadFromMemory())
            return null;
        return await _probe.RefreshAsync(CancellationToken.None).ConfigureAwait(false)
            ? _probe.Last!.Failure
            : NoAnswer;
    }

    /// <summary>
    /// A read of a pair that the store has in memory cannot hang, and so needs no thread of its own. Any other pair
    /// stays the next, for <see cref="Read"/>.
    /// </summary>
    private bool TryReadFromMemory()
    {
        using var view = _node.OpenView();
        if (view.Current.Value <= 0)
            return false;
        var (version, next) = Find(view, _position);
        var pair = new ByteWriter();
        var isRead = version is null || view.TryCopyFromMemory(version.Value.Modified, pair);
        pair.Release();
        if (isRead)
            _position = next;
        return isRead;
    }

    private Outcome Read()
    {
        using var view = _node.OpenView();
        if (view.Current.Value <= 0)
            return new Outcome("no data");
        var (version, next) = Find(view, _position);
        var failure = version is null ? null : FailureOf(view, version.Value);
        // The next probe goes on after an unreadable pair, so that one bad block does not keep the member unready.
        _position = next;
        return new Outcome(failure);
    }

    /// <summary>The pair at a position, or the last one before the end of the keys, and the next position.</summary>
    private static (KeyVersion? Version, Position Next) Find(MvccView view, Position position)
    {
        // A range end of one zero byte means all keys.
        var cursor = view.Seek(position.From, [0], Revision.Zero);
        var last = default(KeyVersion?);
        for (var left = position.Skipped; left >= 0; left--)
        {
            if (!cursor.MoveNext())
                return (last, new Position(_beginning));
            last = cursor.Version;
        }

        return (last, new Position([.. cursor.Key, 0]));
    }

    private static string? FailureOf(MvccView view, KeyVersion version)
    {
        try
        {
            return view.TryCopyKeyValue(version.Modified, new ByteWriter()) ? null : "a stored pair is missing";
        }
        catch (StorageException failed)
        {
            return failed.Message;
        }
    }

    private sealed record Position(byte[] From)
    {
        public int Skipped { get; } = Random.Shared.Next(KeysSkippedMax);
    }

    private sealed record Outcome(string? Failure);
}
