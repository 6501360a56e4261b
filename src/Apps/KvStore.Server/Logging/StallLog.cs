using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Logs a stall while it lasts, and its end; <c>slow fdatasync</c> appears only afterwards. Only the tick thread calls
/// it.
/// </summary>
internal sealed class StallLog(ILogger logger)
{
    /// <summary>
    /// How often a stall is logged again: often enough to stay among the log's last lines, but rarely enough that a
    /// disk that stalls at each sync does not flood the log.
    /// </summary>
    private static readonly TimeSpan _repeatAfter = TimeSpan.FromSeconds(15);

    private Stall? _logged;
    private (StallKind Kind, Instant Until) _quiet;

    public void OnTick(Instant now, Stall? current)
    {
        if (current is not { } stall)
        {
            if (_logged is { } last)
                logger.Info("the member makes progress again", ("part", last.Part), ("stalled-for", last.Duration));
            _logged = null;
        }
        else if (stall.Kind != _quiet.Kind || now >= _quiet.Until)
        {
            logger.Warn(
                "the member is stalled",
                ("part", stall.Part),
                ("cause", stall.Cause),
                ("stalled-for", stall.Duration)
            );
            _logged = stall;
            _quiet = (stall.Kind, now + _repeatAfter);
        }
        else if (_logged is not null)
        {
            _logged = stall;
        }
    }
}
