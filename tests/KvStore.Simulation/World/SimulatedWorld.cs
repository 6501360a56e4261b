using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// A run's clock, random generator and event queue, on one thread. Everything that would be concurrent in production is
/// an action in this queue, and the seed decides the order.
/// </summary>
public sealed class SimulatedWorld : IVerdict
{
    private readonly PriorityQueue<Action, (long Time, long Sequence)> _queue = new();
    private long _sequence;

    public SimulatedWorld(ulong seed, TextWriter? lines = null)
    {
        Seed = seed;
        Chance = new Prng(seed);
        Transcript = new Transcript(lines);
    }

    public ulong Seed { get; }

    /// <summary>The random generator that all parts of the simulation draw from or fork.</summary>
    public Prng Chance { get; }

    public Transcript Transcript { get; }

    /// <summary>The true simulated time. Each member has its own skewed clock.</summary>
    public Instant Now { get; private set; }

    /// <summary>The first broken invariant or failed check, which ends the run; null if there is none.</summary>
    public string? Failure { get; private set; }

    public void Fail(string what)
    {
        Failure ??= what;
        Note("FAILURE " + what);
    }

    /// <summary>
    /// How often each rare case occurred, so that a set of seeds can report the cases that it never tested.
    /// </summary>
    public SortedDictionary<string, long> Reached { get; } = new(StringComparer.Ordinal);

    public void Sometimes(string path) => Reached[path] = Reached.GetValueOrDefault(path) + 1;

    public void Note(string what) => Transcript.Note(Now, what);

    public void After(TimeSpan delay, Action act) => _queue.Enqueue(act, ((Now + delay).Ticks, _sequence++));

    /// <summary>Runs the queued actions up to the given time, or until a check fails.</summary>
    public void RunUntil(Instant end)
    {
        while (Failure is null && _queue.TryPeek(out _, out var key) && key.Time <= end.Ticks)
            Next();
        if (Now < end)
            Now = end;
    }

    /// <summary>
    /// Runs the queued actions until the condition holds. Returns false after the time limit or a failed check.
    /// </summary>
    public bool RunUntil(Func<bool> condition, TimeSpan limit)
    {
        var end = Now + limit;
        while (Failure is null && !condition())
        {
            if (!_queue.TryPeek(out _, out var key) || key.Time > end.Ticks)
                return false;
            Next();
        }

        return Failure is null;
    }

    public TimeSpan Between(TimeSpan min, TimeSpan max) => TimeSpan.FromTicks(Chance.Between(min.Ticks, max.Ticks));

    private void Next()
    {
        _queue.TryDequeue(out var act, out var key);
        Now = new Instant(key.Time);
        act!();
    }
}
