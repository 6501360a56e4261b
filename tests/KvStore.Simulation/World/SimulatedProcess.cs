using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// One process of a member, with its own clock. Work scheduled for a process that has ended does not run. A storage
/// failure or a simulated crash ends the process, as in production; a broken invariant fails the run.
/// </summary>
public sealed class SimulatedProcess
{
    private readonly Action<SimulatedProcess, string> _onEnded;
    private readonly double _clockRate;
    private readonly Dictionary<string, List<Action>> _hanging = [];
    private long _clockStart;
    private int _hangs;
    private Instant _pausedUntil;

    /// <summary>How long the running action has waited in <see cref="Block"/>.</summary>
    private TimeSpan _blocked;

    /// <param name="world">The simulation.</param>
    /// <param name="member">The member that the process belongs to.</param>
    /// <param name="onEnded">Called once with the reason if the process crashes or its storage fails.</param>
    public SimulatedProcess(SimulatedWorld world, MemberId member, Action<SimulatedProcess, string> onEnded)
    {
        World = world;
        Member = member;
        _onEnded = onEnded;
        // Members' clocks are not comparable: each starts at a random value and drifts by up to 2 % (D9, R18).
        _clockRate = 1 + ((world.Chance.Below(40) - 20) / 1000.0);
        _clockStart = world.Chance.Between(0, TimeSpan.TicksPerDay);
    }

    public SimulatedWorld World { get; }

    public MemberId Member { get; }

    public bool IsAlive { get; private set; } = true;

    /// <summary>The failure of the storage that has ended the process, or null.</summary>
    public StorageException? Failure { get; private set; }

    public Instant Now => new(_clockStart + (long)((World.Now + _blocked).Ticks * _clockRate));

    /// <summary>Returns the time that the named lane (worker thread) needs for its next batch of messages.</summary>
    public Func<string, TimeSpan> LaneDelay { get; set; } = static _ => TimeSpan.FromMicroseconds(50);

    /// <summary>
    /// Overrides the queue capacity of a lane (worker thread), given its name and its requested capacity. Small values
    /// make full queues common.
    /// </summary>
    public Func<string, int, int> LaneCapacity { get; set; } = static (_, capacity) => capacity;

    /// <summary>Suspends the whole process for the given time, like SIGSTOP or a stalled machine.</summary>
    public void Pause(TimeSpan span) => _pausedUntil = World.Now + span;

    /// <summary>
    /// Stalls the named lanes (worker threads) for the given time, like hanging file I/O. Replaces any earlier hang.
    /// </summary>
    public void Hang(TimeSpan span, params ReadOnlySpan<string> lanes)
    {
        Resume();
        foreach (var lane in lanes)
            _hanging.Add(lane, []);
        var hang = ++_hangs;
        World.After(span, () =>
        {
            if (hang == _hangs)
                Resume();
        });
    }

    /// <summary>
    /// Lets a call of one of the named lanes take this long. The rest of the running action sees the later time, and
    /// the lanes hang until then.
    /// </summary>
    public void Block(TimeSpan span, params ReadOnlySpan<string> lanes)
    {
        _blocked += span;
        Hang(_blocked, lanes);
    }

    /// <summary>Advances only this process's clock, so that the running call seems to take so long.</summary>
    public void Spend(TimeSpan span) => _clockStart += span.Ticks;

    public void Resume()
    {
        foreach (var batch in _hanging.Values.SelectMany(static waiting => waiting))
            After(TimeSpan.Zero, batch);
        _hanging.Clear();
    }

    /// <summary>
    /// If the named lane (worker thread) hangs, defers its batch of messages until the lane resumes, and returns true.
    /// </summary>
    public bool TryPutOff(string lane, Action batch)
    {
        if (!_hanging.TryGetValue(lane, out var waiting))
            return false;
        waiting.Add(batch);
        return true;
    }

    public void End() => IsAlive = false;

    public void After(TimeSpan delay, Action act) => World.After(delay, () => Run(act));

    /// <summary>
    /// Runs an action in this process: at once, after the current pause, or never if the process has ended.
    /// </summary>
    public void Run(Action act)
    {
        if (!IsAlive)
            return;
        if (_pausedUntil > World.Now)
        {
            World.After(_pausedUntil - World.Now, () => Run(act));
            return;
        }

        try
        {
            act();
        }
        catch (SimulatedCrashException)
        {
            EndBecause("crashed in a call of the disk");
        }
        catch (StorageException failure)
        {
            Failure = failure;
            EndBecause($"storage failed: {failure.Failure} {failure.Message}");
        }
        catch (Exception defect)
        {
            IsAlive = false;
            World.Fail($"member {Member}: {defect}");
        }
        finally
        {
            _blocked = TimeSpan.Zero;
        }
    }

    private void EndBecause(string why)
    {
        if (!IsAlive)
            return;
        IsAlive = false;
        _onEnded(this, why);
    }
}
