using Google.Protobuf;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>
/// One table row of `top` (a prefix, user or client), summed over the members. Sizes are not summed, because every
/// member has all keys: they come from `newest`, the row of the member with the highest revision.
/// </summary>
internal sealed class TopLine(TopRow newest)
{
    public ByteString Name => newest.Name;

    public bool IsKey => newest.IsKey;

    public long Keys => newest.Keys;

    public long Bytes => newest.Bytes;

    /// <summary>The growth per second; null if the earlier size is unknown.</summary>
    public (double Keys, double Bytes)? Growth { get; set; }

    public long Watchers { get; private set; }

    public TopFigure NewWatchers { get; private set; }

    public TopFigure Calls { get; private set; }

    public TopFigure Errors { get; private set; }

    public TopFigure Writes { get; private set; }

    public TopFigure Reads { get; private set; }

    public TopFigure WrittenBytes { get; private set; }

    public TopFigure ReadBytes { get; private set; }

    /// <summary>
    /// Adds one member's figures. Each member measures over its own time window, so rates are summed separately from
    /// counts.
    /// </summary>
    public void Add(TopRow row, long windowMicros)
    {
        Watchers += row.Watchers;
        NewWatchers = Sum(NewWatchers, row.NewWatchers);
        Calls = Sum(Calls, row.Calls);
        Errors = Sum(Errors, row.Errors);
        Writes = Sum(Writes, row.Writes);
        Reads = Sum(Reads, row.Reads);
        WrittenBytes = Sum(WrittenBytes, row.WrittenBytes);
        ReadBytes = Sum(ReadBytes, row.ReadBytes);

        TopFigure Sum(TopFigure figure, long count) =>
            new(figure.Count + count, figure.PerSecond + (count * 1e6 / Math.Max(1, windowMicros)));
    }

    /// <summary>The value to sort by, for an order in <see cref="TopQuery.Sorts"/>.</summary>
    public double Rank(string sort) =>
        sort switch
        {
            "writes" => Writes.PerSecond,
            "reads" => Reads.PerSecond,
            "keys" => Keys,
            "bytes" => Bytes,
            "growth" => Growth?.Bytes ?? 0,
            "watchers" => Watchers,
            "new-watchers" => NewWatchers.PerSecond,
            _ => Math.Max(Calls.PerSecond, Writes.PerSecond + Reads.PerSecond + Errors.PerSecond)
                + NewWatchers.PerSecond,
        };
}

internal readonly record struct TopFigure(long Count, double PerSecond);
