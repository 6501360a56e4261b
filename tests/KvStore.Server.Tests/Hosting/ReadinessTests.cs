using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A member says that it is ready when it has caught up, not when it has heard of a leader.</summary>
public sealed class ReadinessTests
{
    private static readonly NodeStatus _published = new()
    {
        Cluster = new ClusterId(1),
        Self = new MemberId(1),
        Leader = new MemberId(2),
        IsPublished = true,
    };

    [Fact]
    public async Task Member_ThatIsBehind_IsReadyWhenItHasAppliedWhatWasCommitted()
    {
        var applied = new TaskCompletionSource<Reply>(TaskCreationOptions.RunContinuationsAsynchronously);
        var ready = new Readiness(() => _published, () => new ValueTask<Reply>(applied.Task)).WaitAsync(
            CancellationToken.None
        );
        ready.IsCompleted.Should().BeFalse();
        applied.SetResult(new Reply());
        await ready.WaitAsync(Timeouts.Shortest);
    }

    [Fact]
    public async Task Read_ThatFails_IsRetried()
    {
        var reads = 0;
        await new Readiness(
            () => _published,
            () => new ValueTask<Reply>(++reads < 3 ? new Reply { Error = EtcdErrors.Timeout } : new Reply())
        )
            .WaitAsync(CancellationToken.None)
            .WaitAsync(Timeouts.Shortest);
        reads.Should().Be(3);
    }

    [Fact]
    public async Task Member_WithoutALeaderOrAName_AsksForNoRead()
    {
        var looks = 0;
        NodeStatus Status() =>
            ++looks switch
            {
                1 => _published with { Leader = MemberId.None },
                2 => _published with { IsPublished = false },
                _ => _published,
            };
        var looksAtRead = 0;
        await new Readiness(Status, () =>
        {
            looksAtRead = looks;
            return new ValueTask<Reply>(new Reply());
        }).WaitAsync(CancellationToken.None).WaitAsync(Timeouts.Shortest);
        looksAtRead.Should().Be(3);
    }

    /// <summary>
    /// A starting member is "stranded" if it is unlikely to become ready, and then opens its client ports anyway. A
    /// member that has a leader, or still applies its log, will be ready soon. Until then, clients must try another
    /// member.
    /// </summary>
    [Fact]
    public async Task Member_IsStrandedOnlyWithoutALeaderAndWithItsLogApplied()
    {
        var looks = 0;
        NodeStatus Status() =>
            ++looks switch
            {
                <= 15 => _published,
                <= 30 => _published with { Leader = MemberId.None, CommitIndex = new LogIndex(9) },
                _ => _published with { Leader = MemberId.None },
            };
        var outcome = await new Readiness(Status, () => default)
            .UntilReadyOrStrandedAsync(
                new TaskCompletionSource().Task,
                () => true,
                TimeSpan.FromMilliseconds(20),
                TimeProvider.System
            )
            .WaitAsync(Timeouts.Shortest);
        outcome.Should().Be(StartOutcome.NoLeader);
        looks.Should().BeGreaterThan(30);
    }

    /// <summary>
    /// A non-voter may suspend serving, for example because its data differs from the cluster's. Its start keeps
    /// waiting for readiness while it still accepts log entries, and stops waiting once it accepts none.
    /// </summary>
    [Fact]
    public async Task NonVoter_ThatTakesNoEntries_IsStrandedAlthoughItHasALeader()
    {
        var suspension = Suspension.ForOtherData;
        var looks = 0;
        NodeStatus Status() => _published with { Suspension = suspension with { TakesEntries = ++looks < 5 } };

        var outcome = await new Readiness(Status, () => default)
            .UntilReadyOrStrandedAsync(
                new TaskCompletionSource().Task,
                () => false,
                TimeSpan.FromMilliseconds(20),
                TimeProvider.System
            )
            .WaitAsync(Timeouts.Shortest);

        (outcome, looks).Should().Be((StartOutcome.TooFull, 5));
    }

    [Fact]
    public async Task Stop_EndsTheWaiting()
    {
        using var stopping = new CancellationTokenSource();
        var ready = new Readiness(
            () => _published,
            () => new ValueTask<Reply>(new TaskCompletionSource<Reply>().Task)
        ).WaitAsync(stopping.Token);
        await stopping.CancelAsync();
        await Awaiting(() => ready.WaitAsync(Timeouts.Shortest)).Should().ThrowAsync<OperationCanceledException>();
    }
}
