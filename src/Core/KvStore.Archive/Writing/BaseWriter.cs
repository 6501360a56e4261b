using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Writes a base (a full backup): a copy of the member's store, in parts, and then the manifest that names them. The
/// archive's maintenance thread only.
/// </summary>
/// <remarks>
/// AR-4: a base is written only when its span (gapless range of segments) has every change up to the base's log index.
///   That index is read from the copy itself.
/// </remarks>
internal sealed class BaseWriter(
    ArchivePlatform platform,
    ChangeFeed feed,
    ArchiveWriter writer,
    FrameCodec codec,
    ByteWriter body
)
{
    private readonly ArchiveOptions _options = feed.Options;
    private readonly List<StoreCopy> _unreturned = [];

    /// <summary>
    /// The parts of a full backup whose upload failed, for the caller to delete. Once the upload of a manifest has
    /// begun, its parts are left out, because that upload may have succeeded.
    /// </summary>
    public List<string> Unfinished { get; } = [];

    /// <summary>
    /// Writes one base (a full backup), yielding each time for which the caller should wait. Passes the ID of the
    /// base's span (gapless range of segments) to <paramref name="onWritten"/>, or gives up if that span ends first.
    /// </summary>
    public IEnumerable<TimeSpan> Run(SegmentEnd end, List<ListedBase> earlier, Action<long> onWritten)
    {
        var copy = new StoreCopy();
        var deadline = platform.Node.Now + _options.BaseTimeout;
        while (
            platform.Node.Status.AppliedIndex < end.Header.End.Index
            || !platform.Node.TryAsk(RequestId.None, new NodeRequest.CopyStore(copy))
        )
            yield return Wait(deadline, "this member is behind the archive");
        try
        {
            while (copy.Store is null)
            {
                if (copy.Failure is { } cause)
                    throw new ArchiveException($"cannot write a base: the member cannot copy its store: {cause}");
                yield return Wait(deadline, "the member did not copy its store in time");
            }

            var index = MetaRecords.ReadConsistent(copy.Store).Index;
            var copied = feed.WallTime;
            var state = writer.State;
            while (state.End?.Header.Span == end.Header.Span && state.ArchivedUpTo < index)
            {
                yield return Wait(deadline, "the changes before it are not archived yet");
                state = writer.State;
            }
            if (state.End?.Header.Span != end.Header.Span || index < end.Header.End.Index)
                yield break;
            Check.That(
                end.Header.End.Index <= index && index <= state.ArchivedUpTo,
                "AR-4: the span has every change up to its base"
            );
            var header = new FrameHeader
            {
                Kind = FrameKind.Base,
                History = writer.History,
                Number = end.Header.Number + 1,
                Span = end.Header.Span,
                End = new ChangePoint(index, 0, Revision.Zero),
                Time = ArchiveTimes.Later(copied, state.End!.Header.Time),
                Previous = end.Hash,
            };
            var keys = platform.Keys();
            var id = BaseIds.Next(earlier, platform.Random());
            var frames = BaseFrames.Of(
                copy.Store,
                header,
                id,
                _options.ObjectBytes,
                codec,
                body,
                keys,
                platform.Random
            );
            foreach (var pause in Upload(frames, onWritten))
                yield return pause;
        }
        finally
        {
            _unreturned.Add(copy);
            ReturnCopies();
        }
    }

    /// <summary>
    /// Hands used copies of the store back to the member. Call this at each step, to retry those that the member's full
    /// inbox refused.
    /// </summary>
    public void ReturnCopies() =>
        _unreturned.RemoveAll(copy => platform.Node.TryAsk(RequestId.None, new NodeRequest.GiveBackCopy(copy)));

    private IEnumerable<TimeSpan> Upload(IEnumerable<ArchiveFrame> frames, Action<long> onWritten)
    {
        var earlier = Unfinished.Count;
        var lastBegan = default(Instant?);
        foreach (var frame in frames)
        {
            if (platform.IsDistrusted(platform.Node.Status))
                throw new ArchiveException("cannot write a base: this member's data may be wrong");
            var began = platform.Node.Now;
            var isLast = frame.Header.Kind == FrameKind.Base;
            // Give up if no part was uploaded for half of DeletionGrace: after a full DeletionGrace without a new part,
            // another member deletes the uploaded parts (AR-2).
            var deadline = (lastBegan ?? began) + (_options.DeletionGrace / 2);
            if (isLast)
                Unfinished.RemoveRange(earlier, Unfinished.Count - earlier);
            else
                Unfinished.Add(frame.Source);
            while (platform.Node.Now < deadline && !TryUpload(frame, began + _options.BaseTimeout))
                yield return _options.RetryInterval;
            if (platform.Node.Now >= deadline)
                throw new ArchiveException("cannot write a base: its upload has paused for too long");
            if (isLast)
            {
                onWritten(frame.Header.Span);
                platform.OnEvent(ArchiveEvent.BaseWritten, frame.Header.Position.ToString());
            }

            lastBegan = began;
            yield return TimeSpan.Zero;
        }
    }

    private TimeSpan Wait(Instant deadline, string reason) =>
        platform.Node.Now < deadline
            ? _options.PollInterval
            : throw new ArchiveException($"cannot write a base: {reason}");

    private bool TryUpload(ArchiveFrame frame, Instant deadline)
    {
        try
        {
            if (
                platform.Store.TryCreate(frame.Source, frame.Bytes)
                || frame.Bytes.Span.SequenceEqual(platform.Store.Read(frame.Source))
            )
                return true;
            throw ArchiveException.Foreign(frame.Source, "this member has chosen its name, but did not write it");
        }
        catch (StorageException failed) when (failed.Failure != StorageFailure.NoSpace && platform.Node.Now < deadline)
        {
            return false;
        }
    }
}
