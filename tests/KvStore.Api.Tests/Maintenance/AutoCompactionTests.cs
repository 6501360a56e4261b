using Google.Protobuf;
using KvStore.Grpc.Testing;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Settings;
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
        var options = new ApiOptions
        {
            Time = time,
            Logger = log,
            AutoCompaction = new(_period, 0),
        };
        await using var host = await ApiHost.StartAsync(options);
        host.Member.Apply(CommandKind.Put, new PutRequest { Key = ByteString.CopyFromUtf8("key") });
        var compaction = host.Services.AutoCompaction;
        using var stopping = new CancellationTokenSource();
        var failing = compaction.RunAsync(stopping.Token);
        host.Member.BeforeNextView = static () => throw new InvalidOperationException();
        time.Advance(_period);
        await Awaiting(() => failing).Should().ThrowAsync<InvalidOperationException>();
        host.Member.BeforeNextView = null;

        var running = compaction.RunAsync(stopping.Token);
        time.Advance(_period / 10);

        (await log.FirstAsync("completed auto", Timeouts.Usual))["revision"].Should().Be(2L);
        await stopping.CancelAsync();
        await running;
    }

    /// <summary>The flag would compact to revision 3, and the cluster's setting to revision 2.</summary>
    [Fact]
    public async Task RetentionOfTheCluster_ReplacesTheFlag_UntilItIsRemoved()
    {
        var time = new FakeTimeProvider();
        var log = new RecordingLogger();
        var options = new ApiOptions
        {
            Time = time,
            Logger = log,
            AutoCompaction = new(TimeSpan.Zero, 1),
        };
        await using var host = await ApiHost.StartAsync(options);
        for (var i = 0; i < 3; i++)
            host.Member.Apply(CommandKind.Put, new PutRequest { Key = ByteString.CopyFromUtf8("key") });
        using var stopping = new CancellationTokenSource();
        var running = host.Services.AutoCompaction.RunAsync(stopping.Token);

        var values = new ClusterSettings { AutoCompaction = new() { Revisions = 2 } };
        host.Member.Apply(CommandKind.SettingChange, new SettingChangeRequest { Values = values });
        (await NextCompactionAsync(after: 0)).Should().Be(2);
        host.Member.Apply(CommandKind.SettingChange, new SettingChangeRequest { RemovesAutoCompaction = true });
        (await NextCompactionAsync(after: 2)).Should().Be(3);

        await stopping.CancelAsync();
        await running;

        async Task<long> NextCompactionAsync(long after)
        {
            var compacted = after;
            await Until.TrueAsync(() =>
            {
                time.Advance(TimeSpan.FromMinutes(5));
                host.Services.OnTick();
                using var view = host.Member.OpenView();
                compacted = view.Compacted.Value;
                return compacted > after;
            });
            return compacted;
        }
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
}
