using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Decides whether the chunks of a snapshot are compressed (ADR 0062). That shortens a transfer if the link is its
/// limit, and lengthens it if a processor is. The sender cannot see which, so it tries both, and keeps the faster way.
/// </summary>
/// <remarks>
/// The rate of acknowledged records is measured in periods. Now and then, one period is a trial of the other way.
/// Trials get rarer while they lose. After a win the next one comes at once, because the win may have been noise.
/// A period has whole windows, because on a long link the acknowledgements of a window come together.
/// </remarks>
internal sealed class CompressionChoice(int windowChunks)
{
    /// <summary>Compression takes processor time from clients, so it must be this many times as fast.</summary>
    private const double GainMin = 1.15;

    /// <summary>A lost trial then costs a few percent, and a change of the link is noticed within seconds.</summary>
    private const int PeriodsBetweenTrialsMax = 32;

    /// <summary>On a fast link, many windows of chunks pass in this time, and some syncs of the receiver.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(200);

    /// <summary>Negative while chunks are acknowledged that were made before the way changed.</summary>
    private int _periodChunks = -windowChunks;
    private Instant _periodStart;
    private long _periodBytes;
    private double _rateBeforeTrial;
    private bool _isTrial;
    private int _periodsBetweenTrials = 1;
    private int _periodsSinceTrial;

    /// <summary>A transfer begins compressed, because the wrong way costs most on a slow link.</summary>
    public bool Compresses { get; private set; } = true;

    /// <param name="plainBytes">The length of the chunk's records before compression.</param>
    /// <param name="isPaced">Whether the chunks are kept small, because the link is full.</param>
    /// <param name="now">The time of the acknowledgement.</param>
    public void OnAcknowledged(int plainBytes, bool isPaced, Instant now)
    {
        _periodChunks++;
        if (_periodChunks <= 0)
        {
            _periodStart = now;
            return;
        }

        _periodBytes += plainBytes;
        var elapsed = now - _periodStart;
        if (elapsed < _period || _periodChunks % windowChunks != 0)
            return;
        var rate = _periodBytes / elapsed.TotalSeconds;
        var wasCompressing = Compresses;
        EndPeriod(rate, isPaced);
        _periodChunks = Compresses == wasCompressing ? 0 : -windowChunks;
        _periodStart = now;
        _periodBytes = 0;
    }

    private void EndPeriod(double rate, bool isPaced)
    {
        if (_isTrial)
        {
            EndTrial(rate);
            return;
        }

        _periodsSinceTrial++;
        // Plain chunks cannot be faster on a link that compressed ones already fill.
        var isHopeless = Compresses && isPaced;
        if (_periodsSinceTrial >= _periodsBetweenTrials && !isHopeless)
            BeginTrial(rate);
    }

    private void BeginTrial(double rate)
    {
        _isTrial = true;
        _rateBeforeTrial = rate;
        Compresses = !Compresses;
    }

    private void EndTrial(double rate)
    {
        var (compressed, plain) = Compresses ? (rate, _rateBeforeTrial) : (_rateBeforeTrial, rate);
        var pays = compressed >= plain * GainMin;
        var hasWon = pays == Compresses;
        _periodsBetweenTrials = hasWon ? 1 : Math.Min(4 * _periodsBetweenTrials, PeriodsBetweenTrialsMax);
        _periodsSinceTrial = 0;
        _isTrial = false;
        Compresses = pays;
    }
}
