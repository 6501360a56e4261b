using Google.Protobuf;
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
        var options = new ApiOptions { Time = time };
        await using var host = await ApiHost.StartAsync(options);
        host.Member.Apply(CommandKind.Put, new PutRequest { Key = ByteString.CopyFromUtf8("key") });
        var compacted = new TaskCompletionSource<Revision>(TaskCreationOptions.RunContinuationsAsynchronously);
        var compaction = new AutoCompaction(host.Member, host.Services.Calls, options)
        {
            OnCompacted = (revision, _) => compacted.TrySetResult(revision),
        };
        using var stopping = new CancellationTokenSource();
        var failing = compaction.RunAsync(Begin, stopping.Token);
        host.Member.BeforeNextView = static () => throw new InvalidOperationException();
        time.Advance(_period);
        await Awaiting(() => failing).Should().ThrowAsync<InvalidOperationException>();
        host.Member.BeforeNextView = null;

        var running = compaction.RunAsync(Begin, stopping.Token);
        time.Advance(_period / 10);

        (await compacted.Task.WaitAsync(Timeouts.Usual)).Should().Be(new Revision(2));
        await stopping.CancelAsync();
        await running;
    }

    private static CompactionSchedule Begin(TimeSpan now) => CompactionSchedule.ByTime(_period, now);
}
