using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>Compares the member's queue with the end of the archive, and takes the next segment from it. The writer's thread only.</summary>
internal sealed class FeedCursor(ChangeFeed feed)
{
    private long _offset;
    private LogIndex _passed;

    /// <summary>The place in the ring of the first change that is not archived, as of the last <see cref="Compare"/>.</summary>
    public long Offset => _offset;

    /// <summary>The head that the last <see cref="Compare"/> saw.</summary>
    public FeedHead Head { get; private set; } = feed.Head;

    /// <summary>When the first change that is not archived was applied. Set if the last result was <see cref="FeedState.Continues"/>.</summary>
    public DateTime NextTime { get; private set; }

    public FeedState Compare(ChangePoint end)
    {
        Head = feed.Head;
        var next = Seek(end.Index);
        if (Head.Applied < end.Index)
            return FeedState.Behind;
        var previous = next?.Previous ?? Head.Last;
        if (previous.Index > end.Index)
            return Head.Last.Revision < end.Revision || Head.Terms.Excludes(end, Head.Last) ? FeedState.Differs : FeedState.Gap;
        var isSame = previous.Index == end.Index ? previous.EntryMark == end.EntryMark || previous.Mark == 0 || end.Mark == 0 : end.Mark == 0;
        if (!isSame || previous.Revision != end.Revision)
            return FeedState.Differs;
        if (next is not { } change)
            return FeedState.Archived;
        NextTime = ArchiveTimes.FromMicros(change.Micros);
        return FeedState.Continues;
    }

    /// <summary>Appends the changes that follow a segment without a gap, and returns the header of their segment. Null if they are gone.</summary>
    public FrameHeader? Take(FrameHeader before, ByteWriter body, int bytesMax)
    {
        var (end, time) = (before.End, before.Time);
        for (var at = _offset; at < Head.Offset && feed.Ring.TryRead(at, out var change); at = ChangeRing.After(at, change))
        {
            var length = body.WrittenCount;
            if (change.Previous.Index > end.Index || (length > 0 && length + change.ResultBytes > bytesMax))
                break;
            // The clocks of members differ, and one may be set back.
            var position = new ArchivePosition(change.Point.Index, change.Point.Revision, ArchiveTimes.Later(time, ArchiveTimes.FromMicros(change.Micros)));
            if (!feed.Ring.TryCopyResults(at, ArchivedChange.Begin(body, position, (int)change.ResultBytes)))
            {
                body.TruncateTo(length);
                break;
            }

            (end, time) = (change.Point, position.Time);
        }

        return body.WrittenCount == 0 ? null : before with { Number = before.Number + 1, After = before.End.Index, End = end, Time = time };
    }

    private QueuedChange? Seek(LogIndex after)
    {
        if (after < _passed)
            _offset = 0;
        _passed = after;
        while ((_offset = Math.Max(_offset, feed.Ring.Start)) < Head.Offset)
        {
            if (!feed.Ring.TryRead(_offset, out var change))
                continue;
            if (change.Point.Index > after)
                return change;
            _offset = ChangeRing.After(_offset, change);
        }

        return null;
    }
}

internal enum FeedState
{
    /// <summary>The archive has every change that this member has applied.</summary>
    Archived,

    /// <summary>This member has not applied the archive's last change yet.</summary>
    Behind,

    /// <summary>The queue has the next change.</summary>
    Continues,

    /// <summary>The next change is not in the queue.</summary>
    Gap,

    /// <summary>This member has applied another entry in the place of the archive's last change.</summary>
    Differs,
}
