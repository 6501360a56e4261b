using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>Spreads the steps of a scrub's passes over <see cref="NodeOptions.ScrubInterval"/>. Pure.</summary>
internal static class ScrubPace
{
    public static readonly Instant Never = new(long.MaxValue);

    public static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The steps of a pass are planned for this part of the interval, by the size of the files. The rest is for the
    /// data that compression hides.
    /// </summary>
    private const int PlannedPassesPerInterval = 4;

    /// <summary>The time of the next step of a pass over files of this size.</summary>
    public static Instant NextStep(NodeOptions options, long fileBytes, Instant now)
    {
        if (options.ScrubInterval is not { } interval)
            return Never;
        var steps = 1 + (fileBytes / options.ScrubStepBytes);
        var pause = interval / (PlannedPassesPerInterval * steps);
        return now + (pause < PauseMax ? pause : PauseMax);
    }

    /// <summary>The time of the first step after a pass that began at <paramref name="began"/>.</summary>
    public static Instant NextPass(NodeOptions options, long fileBytes, Instant began, Instant now)
    {
        var afterPause = NextStep(options, fileBytes, now);
        return options.ScrubInterval is { } interval && began + interval > afterPause ? began + interval : afterPause;
    }
}
