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

    private readonly BackgroundRead<Outcome> _probe;

    public StoreProbe(IKvNode node) =>
        _probe = new(last => Read(node, last!.Next), _readTimeout) { Last = new Outcome(_beginning, Failure: null) };

    /// <summary>Why the store cannot be read; null if it can.</summary>
    public async ValueTask<string?> ReadAsync() =>
        await _probe.RefreshAsync(CancellationToken.None).ConfigureAwait(false) ? _probe.Last!.Failure : NoAnswer;

    private static Outcome Read(IKvNode node, byte[] from)
    {
        using var view = node.OpenView();
        return view.Current.Value > 0 ? ReadNext(view, from) : new Outcome(from, "no data");
    }

    private static Outcome ReadNext(MvccView view, byte[] from)
    {
        // A range end of one zero byte means all keys.
        var cursor = view.Seek(from, [0], Revision.Zero);
        var last = default(KeyVersion?);
        var next = from;
        for (var left = Random.Shared.Next(KeysSkippedMax); left >= 0; left--)
        {
            if (!cursor.MoveNext())
            {
                next = _beginning;
                break;
            }

            last = cursor.Version;
            next = [.. cursor.Key, 0];
        }

        // The next probe goes on after an unreadable pair, so that one bad block does not keep the member unready.
        return new Outcome(next, last is { } version ? FailureOf(view, version) : null);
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

    private sealed record Outcome(byte[] Next, string? Failure);
}
