using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>These calls have no time limit of the server. Without a deadline, only the caller's leaving can end them.</summary>
public sealed class AbandonedCallTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly ApiOptions _options = new() { Time = TimeProvider.System, TimeoutSlack = TimeSpan.FromHours(1) };

    [Theory]
    [InlineData("Maintenance/HashKV")]
    [InlineData("Maintenance/Hash")]
    [InlineData("Maintenance/Defragment")]
    [InlineData("KV/Compact")]
    public async Task Call_WhoseCallerLeaves_IsNoLongerAwaited(string method)
    {
        var calls = new PendingCalls(_options);
        await using var host = await ApiHost.ServeAsync(new InstantNode(calls) { HoldsReplies = true }, calls, _options);
        var request = method == "KV/Compact" ? new CompactionRequest { Revision = 1, Physical = true }.ToByteArray() : [];

        await LeaveAsync(host, method, request, () => host.Member.HeldReplies == 1);

        await UntilAsync(() => calls.Count == 0);
    }

    [Fact]
    public async Task Merge_WhoseCallerLeaves_IsNoLongerAwaited()
    {
        var calls = new PendingCalls(_options);
        using var merged = new ManualResetEventSlim();
        var begun = new TaskCompletionSource();
        await using var host = await ApiHost.ServeAsync(new InstantNode(calls), calls, _options);
        host.Member.Merging = () =>
        {
            begun.SetResult();
            merged.Wait(2 * Patience);
        };

        await LeaveAsync(host, "Maintenance/Defragment", [], () => begun.Task.IsCompleted);

        await UntilAsync(() => calls.Count == 0);
        merged.Set();
    }

    private static async Task LeaveAsync(ApiHost host, string method, byte[] request, Func<bool> hasBegun)
    {
        using var leaving = new CancellationTokenSource();
        var call = host.Channel.UnaryAsync(ApiHost.Path(method), request, options: null, leaving.Token);
        await UntilAsync(hasBegun);
        await leaving.CancelAsync();
        await Awaiting(() => call).Should().ThrowAsync<GrpcException>().WithMessage("context canceled");
    }

    private static async Task UntilAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(Patience);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(5));
        while (!condition())
            await poll.WaitForNextTickAsync(limit.Token);
    }
}
