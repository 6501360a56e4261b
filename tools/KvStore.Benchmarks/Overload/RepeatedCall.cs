using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Grpc;

namespace KvStore.Benchmarks;

/// <summary>Makes a call at an interval beside a load, and counts how the calls end. Thread-safe.</summary>
internal sealed class RepeatedCall : IAsyncDisposable
{
    private readonly PeriodicTimer _pace;
    private readonly ConcurrentQueue<string> _failures = new();
    private readonly Task _running;

    public RepeatedCall(string name, TimeSpan interval, Func<Task> call)
    {
        Name = name;
        _pace = new PeriodicTimer(interval);
        _running = RunAsync(call);
    }

    public string Name { get; }

    public int Done { get; private set; }

    /// <summary>The longest time without a call that succeeded. It is complete after the disposal.</summary>
    public TimeSpan LongestGap { get; private set; }

    public IReadOnlyCollection<string> Failures => _failures;

    /// <summary>Waits for the running call, and makes no further one.</summary>
    public async ValueTask DisposeAsync()
    {
        _pace.Dispose();
        await _running;
    }

    public override string ToString()
    {
        var reasons = _failures.CountBy(static reason => reason).Select(OverloadReport.Counted);
        var counts = FormattableString.Invariant(
            $"{Name}: {Done} done, at most {LongestGap.TotalSeconds:0.0} s apart, and {_failures.Count} failed"
        );
        return string.Join("; ", reasons.Prepend(counts));
    }

    private async Task RunAsync(Func<Task> call)
    {
        var gap = Stopwatch.StartNew();
        void EndGap()
        {
            LongestGap = gap.Elapsed > LongestGap ? gap.Elapsed : LongestGap;
            gap.Restart();
        }

        while (await _pace.WaitForNextTickAsync())
        {
            try
            {
                await call();
                Done++;
                EndGap();
            }
            catch (GrpcException failed)
            {
                _failures.Enqueue(failed.Status.Message);
            }
        }

        EndGap();
    }
}
