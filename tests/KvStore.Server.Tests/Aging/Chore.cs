namespace KvStore.Server.Tests;

/// <summary>A step that is repeated so often that an hour has a year's count, if the machine is fast enough.</summary>
internal sealed class Chore(string name, int timesInAYear, Func<Task> step)
{
    private int _done;
    private int _failed;
    private string? _lastFailure;

    /// <summary>Elections and restarts fail some steps, but a step that mostly fails ages nothing.</summary>
    public bool MostlySucceeds => _done > _failed;

    /// <summary>After this many steps, the chore rests for as long as they should take.</summary>
    public int BurstSteps { get; init; } = int.MaxValue;

    public async Task RepeatAsync(CancellationToken stop)
    {
        var ticksInAYear = BurstSteps == int.MaxValue ? timesInAYear : 2 * timesInAYear;
        using var pace = new PeriodicTimer(TimeSpan.FromHours(1) / ticksInAYear);
        using var stopping = stop.Register(pace.Dispose);
        var tick = 0;
        do
        {
            var isInBurst = tick++ / BurstSteps % 2 == 0;
            if (isInBurst)
                await StepAsync();
        } while (await pace.WaitForNextTickAsync(CancellationToken.None));
    }

    public override string ToString() =>
        $"{name}: {_done} of a year's {timesInAYear}"
        + (_failed > 0 ? $"; {_failed} failed, last: {_lastFailure}" : "");

    private async Task StepAsync()
    {
        try
        {
            await step();
            _done++;
        }
        catch (Exception failure) when (AgingCluster.IsTransient(failure))
        {
            _failed++;
            _lastFailure = failure.Message;
        }
    }
}
