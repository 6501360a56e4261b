using System.Diagnostics;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// Puts a cluster under the steps of a load, one step at a time. Its connections go to the members in turn, and stay
/// open from step to step.
/// </summary>
internal sealed class OverloadGenerator : IDisposable
{
    private const int WarmUpSeconds = 3;

    /// <summary>A put that takes this long is normal, even if all were quicker before the overload.</summary>
    private static readonly TimeSpan _timelyMin = TimeSpan.FromMilliseconds(250);

    /// <summary>The server ends every put at its deadline, so a put that is open after this time is lost.</summary>
    private static readonly TimeSpan _drainMax = TimeSpan.FromSeconds(CallHeaders.TimeoutSeconds + 5);

    private readonly MeasuredCluster _cluster;
    private readonly Action<SentPut> _onEnded;
    private readonly Lock _lock = new();
    private long _revision;
    private long _term;

    /// <param name="cluster">The members.</param>
    /// <param name="bodies">The puts to send.</param>
    /// <param name="connections">The number of connections.</param>
    /// <param name="onEnded">See <see cref="SenderPlan.OnEnded"/>.</param>
    public OverloadGenerator(MeasuredCluster cluster, PutBodies bodies, int connections, Action<SentPut> onEnded)
    {
        _cluster = cluster;
        _onEnded = onEnded;
        SenderPlan PlanOf(int index) =>
            new(
                new Uri(cluster.Urls[index % cluster.Urls.Count]),
                cluster.Certificates,
                bodies,
                index,
                connections,
                OnEnded
            );
        Senders = [.. Enumerable.Range(0, connections).Select(index => new PutSender(PlanOf(index)))];
    }

    public IReadOnlyList<PutSender> Senders { get; }

    /// <summary>Called when a step begins, to start what runs beside it.</summary>
    public Action<OverloadStep>? OnStepBegun { get; init; }

    /// <summary>The highest revision of an acknowledged put.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>Measures what the cluster carries in a closed loop, after a warm-up.</summary>
    public async Task<StepResult> FindLimitAsync(int callers, int seconds)
    {
        var plan = new StepPlan("closed loop", seconds) { Callers = callers };
        await OfferAsync(plan with { Seconds = Math.Min(seconds, WarmUpSeconds) });
        var limit = await OfferAndDrainAsync(plan);
        return limit.Step.DonePerSecond > 0
            ? limit
            : throw new InvalidOperationException($"no put was done: {string.Join("; ", OverloadReport.Notes(limit))}");
    }

    /// <summary>Runs a step, and waits for the answers to its puts.</summary>
    public async Task<StepResult> OfferAndDrainAsync(StepPlan plan)
    {
        var result = await OfferAsync(plan);
        var termAtEnd = Volatile.Read(ref _term);
        await DrainAsync();
        return result with { Elections = result.Elections + Volatile.Read(ref _term) - termAtEnd };
    }

    /// <summary>Waits for the answers to all puts.</summary>
    public Task DrainAsync()
    {
        var draining = Stopwatch.StartNew();
        return Until.TrueAsync(() =>
            Senders.All(static sender => sender.OpenPuts == 0) || draining.Elapsed > _drainMax
        );
    }

    /// <summary>Runs a step. The answers that are missing at its end are added to the result when they come.</summary>
    public async Task<StepResult> OfferAsync(StepPlan plan)
    {
        var term = Volatile.Read(ref _term);
        var members = _cluster.CpuTime();
        var own = Environment.CpuUsage.TotalTime;
        _cluster.Memory.Forget();
        var start = Stopwatch.GetTimestamp();
        var step = new OverloadStep(plan, start);
        OnStepBegun?.Invoke(step);
        foreach (var sender in Senders)
            sender.Follow(step);
        await Task.Delay(TimeSpan.FromSeconds(plan.Seconds));
        var elapsed = Stopwatch.GetElapsedTime(start);
        return new StepResult(plan.Name, step)
        {
            Elections = Volatile.Read(ref _term) - term,
            MemberCores = (_cluster.CpuTime() - members) / elapsed,
            GeneratorCores = (Environment.CpuUsage.TotalTime - own) / elapsed,
            HeldBackShare = step.HeldBack / elapsed / Senders.Count,
            OwnMegabytes = _cluster.Memory.OwnPeak,
        };
    }

    /// <summary>
    /// Repeats the step <paramref name="normal"/>. A put is timely if it takes at most twice as long as 99 % did then.
    /// </summary>
    public Task<StepResult> ReturnToAsync(StepResult normal, int seconds)
    {
        var timely = 2 * TimeSpan.FromMicroseconds(normal.Step.SinceDue.Micros(99));
        return OfferAndDrainAsync(
            new StepPlan($"{normal.Name} again", seconds)
            {
                PerSecond = normal.Step.ScheduledPerSecond,
                Timely = timely > _timelyMin ? timely : _timelyMin,
            }
        );
    }

    public void Dispose()
    {
        foreach (var sender in Senders)
            sender.Dispose();
    }

    private void OnEnded(SentPut put)
    {
        lock (_lock)
        {
            _revision = Math.Max(_revision, put.Revision);
            _term = Math.Max(_term, put.Term);
        }

        _onEnded(put);
    }
}

/// <summary>The counts of a step, and what the step cost.</summary>
internal sealed record StepResult(string Name, OverloadStep Step)
{
    /// <summary>By how much the term in the answers rose.</summary>
    public required long Elections { get; init; }

    /// <summary>The processor time of all members for each second.</summary>
    public required double MemberCores { get; init; }

    public required double GeneratorCores { get; init; }

    /// <summary>The share of the time in which a connection had puts due, and its member took none.</summary>
    public required double HeldBackShare { get; init; }

    /// <summary>The peak memory of the largest member, without mapped files.</summary>
    public required double OwnMegabytes { get; init; }

    /// <summary>The share of the scheduled puts that were sent.</summary>
    public double OfferedShare => Step.OfferedPerSecond / Step.ScheduledPerSecond ?? 1;

    /// <summary>Whether puts were not sent, and waiting for the members explains less than half of them.</summary>
    public bool IsGeneratorBehind => !Step.WasOffered && HeldBackShare < (1 - OfferedShare) / 2;
}
