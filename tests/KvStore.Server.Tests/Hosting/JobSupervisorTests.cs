using KvStore.Api;
using KvStore.Testing;

namespace KvStore.Server.Tests;

public sealed class JobSupervisorTests : IDisposable
{
    private readonly LoggedLines _lines = new();
    private readonly RecordingFakeTime _time = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly JobSupervisor _jobs;
    private int _runs;

    public JobSupervisorTests() => _jobs = new JobSupervisor(_lines.Logger, _time);

    public void Dispose() => _stopping.Dispose();

    [Fact]
    public async Task Job_ThatThrowsOnce_IsLoggedCountedAndRunsAgain()
    {
        _jobs.Start(
            "sweep",
            _ => ++_runs == 1 ? throw new OperationCanceledException("own") : Task.CompletedTask,
            _stopping.Token
        );

        _runs.Should().Be(1);
        _lines.Take().Should().ContainSingle().Which.Should().ContainAll("\"error\"", "\"sweep\"", "own", " at ");
        _time.Advance(TimeSpan.FromSeconds(1));
        await _jobs.WaitForEndAsync();
        _runs.Should().Be(2);
        Metrics().Should().Contain("kvstore_job_failures_total{name=\"sweep\"} 1\n");
    }

    [Fact]
    public async Task Backoff_DoublesUpToAMinute_AndBeginsAgainAfterALongRun()
    {
        Task FailAsync(CancellationToken stopping)
        {
            if (++_runs == 9)
                _time.AdjustTime(_time.GetUtcNow() + TimeSpan.FromMinutes(2));
            throw new InvalidOperationException();
        }

        _jobs.Start("sweep", FailAsync, _stopping.Token);
        for (var failures = 1; failures < 9; failures++)
        {
            _time.Advance(_time.Timers.Last().DueTime);
            await Until.TrueAsync(() => _time.Timers.Count > failures);
        }

        _time.Timers.Select(static timer => timer.DueTime.TotalSeconds).Should().Equal(1, 2, 4, 8, 16, 32, 60, 60, 1);
    }

    [Fact]
    public async Task Stop_WaitsForAJob_AndIsNoFailure()
    {
        var cleanUp = new TaskCompletionSource();
        _jobs.Start("sweep", _ => cleanUp.Task, _stopping.Token);
        await _stopping.CancelAsync();

        var ended = _jobs.WaitForEndAsync();
        ended.IsCompleted.Should().BeFalse();
        cleanUp.SetCanceled(_stopping.Token);
        await ended;

        _lines.Take().Should().BeEmpty();
        Metrics().Should().Contain("kvstore_job_failures_total{name=\"sweep\"} 0\n");
    }

    [Fact]
    public async Task Stop_NamesAJobThatHangs_AndGoesOn()
    {
        _jobs.Start("sweep", _ => new TaskCompletionSource().Task, _stopping.Token);
        await _stopping.CancelAsync();

        var ended = _jobs.WaitForEndAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
        await ended;

        _lines.Take().Should().ContainSingle().Which.Should().ContainAll("did not stop in time", "\"sweep\"");
    }

    private string Metrics()
    {
        var text = new PrometheusText();
        _jobs.WriteTo(text);
        return text.ToString();
    }
}
