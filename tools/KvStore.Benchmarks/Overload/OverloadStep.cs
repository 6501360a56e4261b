using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>
/// The schedule and the counts of one step of the load, which begins when it is created. The counts describe the puts
/// that were sent in the step, however late they end. Only <see cref="DonePerSecond"/> counts the answers that came
/// during the step, so that a long queue does not pass for a high rate. Times are timestamps of the stopwatch.
/// Thread-safe.
/// </summary>
internal sealed class OverloadStep
{
    /// <summary>A put that could not be sent for this long is skipped. This bounds the generator's backlog.</summary>
    public static readonly TimeSpan BacklogMax = TimeSpan.FromSeconds(1);

    /// <summary>A rate counts as offered, and a second as normal, with this share of the scheduled puts.</summary>
    private const double NearlyAll = 0.99;

    /// <summary>The cluster is back to normal when this many seconds in a row are normal.</summary>
    private const int NormalSecondsMin = 3;

    private readonly StepPlan _plan;
    private readonly long _start;
    private readonly long[] _timelyBySecond;
    private readonly LatencyRecorder _sinceDue = new();
    private readonly LatencyRecorder _sinceSent = new();
    private readonly ConcurrentDictionary<string, long> _failures = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _closes = new(StringComparer.Ordinal);
    private long _sent;
    private long _ended;
    private long _acknowledged;
    private long _refused;
    private long _heldBackTicks;

    public OverloadStep(StepPlan plan, long start)
    {
        _plan = plan;
        _start = start;
        _timelyBySecond = new long[plan.Seconds];
        End = start + (plan.Seconds * Stopwatch.Frequency);
    }

    public long End { get; }

    public TimeSpan Duration => TimeSpan.FromSeconds(_plan.Seconds);

    public int OpenPutsMax => _plan.Callers ?? int.MaxValue;

    /// <summary>Null for a closed loop.</summary>
    public double? ScheduledPerSecond => _plan.PerSecond;

    public double OfferedPerSecond => PerSecond(ref _sent);

    public double DonePerSecond => PerSecond(ref _acknowledged);

    public long Refused => Interlocked.Read(ref _refused);

    public double RefusedPerSecond => PerSecond(ref _refused);

    /// <summary>Puts that have failed without a refusal, or have no answer yet.</summary>
    public long Failed => _failures.Values.Sum() + Interlocked.Read(ref _sent) - Interlocked.Read(ref _ended);

    public IReadOnlyDictionary<string, long> Failures => _failures;

    /// <summary>The connections that ended, by reason.</summary>
    public IReadOnlyDictionary<string, long> Closes => _closes;

    public LatencySummary SinceDue => _sinceDue.Summarize();

    public LatencySummary SinceSent => _sinceSent.Summarize();

    public bool WasOffered => _plan.PerSecond is not { } rate || OfferedPerSecond >= NearlyAll * rate;

    /// <summary>
    /// How long all senders together waited for the server: for flow control, for a free stream, or for its socket.
    /// </summary>
    public TimeSpan HeldBack => Stopwatch.GetElapsedTime(0, Interlocked.Read(ref _heldBackTicks));

    /// <summary>
    /// The seconds until nearly all scheduled puts were done within <see cref="StepPlan.Timely"/>, for some seconds in
    /// a row. Null if that never happened.
    /// </summary>
    public int? SecondsToNormal
    {
        get
        {
            var needed = Math.Min(NormalSecondsMin, _plan.Seconds);
            var inRow = 0;
            for (var second = 0; second < _plan.Seconds; second++)
            {
                inRow = Interlocked.Read(ref _timelyBySecond[second]) >= NearlyAll * _plan.PerSecond ? inRow + 1 : 0;
                if (inRow == needed)
                    return second + 1 - needed;
            }

            return null;
        }
    }

    /// <summary>When a turn of the schedule is due. In a closed loop, every turn is due at once.</summary>
    public long DueOf(long turn, long now) =>
        _plan.PerSecond is { } rate ? _start + (long)(turn / rate * Stopwatch.Frequency) : now;

    public bool IsTooLate(long turn, long now) => Stopwatch.GetElapsedTime(DueOf(turn, now), now) > BacklogMax;

    public void OnSent() => Interlocked.Increment(ref _sent);

    public void OnHeldBack(long since) => Interlocked.Add(ref _heldBackTicks, Stopwatch.GetTimestamp() - since);

    public void OnClosed(string reason) => Count(_closes, reason);

    /// <summary>Counts the acknowledgement of a put of this step, or of an earlier step.</summary>
    public void OnAcknowledged(long now)
    {
        if (now < End)
            Interlocked.Increment(ref _acknowledged);
    }

    /// <summary>Counts the end of a put of this step.</summary>
    public void OnEnded(SentPut put, long now)
    {
        Interlocked.Increment(ref _ended);
        switch (put.Outcome)
        {
            case PutOutcome.Refused:
                Interlocked.Increment(ref _refused);
                break;
            case PutOutcome.Failed:
                Count(_failures, put.Failure!);
                break;
            default:
                var sinceDue = Stopwatch.GetElapsedTime(put.Due, now);
                _sinceDue.Record(sinceDue, count: 1);
                _sinceSent.Record(Stopwatch.GetElapsedTime(put.Sent, now), count: 1);
                if (sinceDue <= _plan.Timely)
                    Interlocked.Increment(ref _timelyBySecond[(put.Due - _start) / Stopwatch.Frequency]);
                break;
        }
    }

    private double PerSecond(ref long count) => (double)Interlocked.Read(ref count) / _plan.Seconds;

    private static void Count(ConcurrentDictionary<string, long> counts, string reason) =>
        counts.AddOrUpdate(reason, 1, static (_, count) => count + 1);
}

/// <summary>A step has either a rate or callers.</summary>
internal sealed record StepPlan(string Name, int Seconds)
{
    /// <summary>The rate of a fixed schedule.</summary>
    public double? PerSecond { get; init; }

    /// <summary>The callers of a closed loop. Each sends its next put when its last has ended.</summary>
    public int? Callers { get; init; }

    /// <summary>The longest time that a put takes while the cluster is in its normal state.</summary>
    public TimeSpan Timely { get; init; }
}
