using KvStore.Testing;

namespace KvStore.Grpc.Tests;

public sealed class BackgroundReadTests
{
    [Fact]
    public async Task Callers_DuringARead_ShareTheNextOne()
    {
        using var began = new SemaphoreSlim(0);
        using var mayEnd = new SemaphoreSlim(0);
        var reading = new BackgroundRead<string>(
            last =>
            {
                began.Release();
                mayEnd.Wait();
                return last + "x";
            },
            Timeouts.Usual
        );
        var first = reading.RefreshAsync(default).AsTask();
        await began.WaitAsync();

        var later = Enumerable.Range(0, 50).Select(_ => reading.RefreshAsync(default).AsTask()).ToArray();
        mayEnd.Release();
        (await first).Should().BeTrue();
        later
            .Should()
            .NotContain(
                static call => call.IsCompleted,
                "the first read may have missed a change that these callers know"
            );
        mayEnd.Release();

        (await Task.WhenAll(later)).Should().AllSatisfy(static isFresh => isFresh.Should().BeTrue());
        reading.Last.Should().Be("xx");
    }

    [Fact]
    public async Task Read_ThatNeverEnds_IsReportedOnce_AndAnotherThreadTries()
    {
        var never = new TaskCompletionSource<string>();
        var reads = 0;
        var reports = 0;
        var reading = new BackgroundRead<string>(
            _ => Interlocked.Increment(ref reads) == 1 ? never.Task.Result : "new",
            TimeSpan.FromMilliseconds(50)
        )
        {
            Last = "old",
            OnHanging = () => reports++,
        };

        (await reading.RefreshAsync(default)).Should().BeFalse();
        reading.Last.Should().Be("old");
        await Until.TrueAsync(
            async () =>
            {
                if (reading.Last == "new")
                    return true;
                await reading.RefreshAsync(default);
                return false;
            },
            Timeouts.Usual,
            interval: TimeSpan.FromMilliseconds(5)
        );

        reports.Should().Be(1);
        never.SetResult("outdated");
    }

    [Fact]
    public async Task Read_ThatFails_ThrowsToItsCallers_AndIsTriedAgain()
    {
        var reads = 0;
        var reading = new BackgroundRead<string>(
            _ => ++reads == 1 ? throw new IOException("gone") : "there",
            Timeouts.Usual
        );

        await Awaiting(() => reading.RefreshAsync(default).AsTask())
            .Should()
            .ThrowExactlyAsync<IOException>()
            .WithMessage("gone");

        (await reading.RefreshAsync(default), reading.Last).Should().Be((true, "there"));
    }
}
