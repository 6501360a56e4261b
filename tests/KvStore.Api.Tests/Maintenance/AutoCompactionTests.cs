using Google.Protobuf;
using KvStore.Grpc.Testing;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class AutoCompactionTests
{
    private static readonly TimeSpan _period = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task Run_AfterAFailure_DoesNotWaitForAnotherPeriod()
    {
        var time = new FakeTimeProvider();
        var log = new RecordingLogger();
        var options = new ApiOptions { Time = time, Logger = log };
        await using var host = await ApiHost.StartAsync(options);
        host.Member.Apply(CommandKind.Put, new PutRequest { Key = ByteString.CopyFromUtf8("key") });
        var compaction = new AutoCompaction(host.Member, host.Services.Calls, options);
        using var stopping = new CancellationTokenSource();
        var failing = compaction.RunAsync(Begin, stopping.Token);
        host.Member.BeforeNextView = static () => throw new InvalidOperationException();
        time.Advance(_period);
        await Awaiting(() => failing).Should().ThrowAsync<InvalidOperationException>();
        host.Member.BeforeNextView = null;

        var running = compaction.RunAsync(Begin, stopping.Token);
        time.Advance(_period / 10);

        (await log.FirstAsync("completed auto", Timeouts.Usual))["revision"].Should().Be(2L);
        await stopping.CancelAsync();
        await running;
    }

    /// <summary>These are etcd's lines, for which alerts and runbooks search.</summary>
    [Fact]
    public void Compaction_IsLoggedWithItsRetention()
    {
        var log = new RecordingLogger();
        var took = TimeSpan.FromSeconds(2);

        CompactionSchedule.ByTime(TimeSpan.FromHours(5), TimeSpan.Zero).LogCompleted(log, new Revision(9), took);
        CompactionSchedule.ByRevision(1000).LogCompleted(log, new Revision(9), took);

        log.Lines.Select(static line => line.Text)
            .Should()
            .Equal(
                "Information: completed auto periodic compaction revision=9 compact-period=05:00:00 took=00:00:02",
                "Information: completed auto revision compaction revision=9 revision-compaction-retention=1000 took=00:00:02"
            );
    }

    private static CompactionSchedule Begin(TimeSpan now) => CompactionSchedule.ByTime(_period, now);
}
