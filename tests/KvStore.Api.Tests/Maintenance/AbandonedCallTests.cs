using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests calls that are exempt from the server's timeout. Without a deadline, such a call can be ended only by its
/// caller going away.
/// </summary>
public sealed class AbandonedCallTests
{
    private readonly ApiOptions _options = new() { Time = TimeProvider.System, TimeoutSlack = TimeSpan.FromHours(1) };

    [Theory]
    [InlineData("Maintenance/HashKV")]
    [InlineData("Maintenance/Hash")]
    [InlineData("Maintenance/Defragment")]
    [InlineData("KV/Compact")]
    public async Task Call_WhoseCallerLeaves_IsNoLongerAwaited(string method)
    {
        var calls = new PendingCalls(_options);
        await using var host = await ApiHost.ServeAsync(
            new InstantNode(calls) { HoldsReplies = true },
            calls,
            _options
        );
        var request =
            method == "KV/Compact" ? new CompactionRequest { Revision = 1, Physical = true }.ToByteArray() : [];

        await LeaveAsync(host, method, request, () => host.Member.HeldReplies == 1);

        await Until.TrueAsync(() => calls.Count == 0, Timeouts.Shorter);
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
            merged.Wait(2 * Timeouts.Shorter);
        };

        await LeaveAsync(host, "Maintenance/Defragment", [], () => begun.Task.IsCompleted);

        await Until.TrueAsync(() => calls.Count == 0, Timeouts.Shorter);
        merged.Set();
    }

    [Fact]
    public async Task Merges_ThatWait_AreMadeOnce()
    {
        var calls = new PendingCalls(_options);
        var merges = 0;
        using var merged = new ManualResetEventSlim();
        await using var host = await ApiHost.ServeAsync(new InstantNode(calls), calls, _options);
        host.Member.Merging = () =>
        {
            Interlocked.Increment(ref merges);
            merged.Wait(Timeouts.Shorter);
        };
        Task DefragmentAsync(int _) =>
            host.CallAsync<DefragmentResponse>("Maintenance/Defragment", new DefragmentRequest());
        var first = DefragmentAsync(0);
        await Until.TrueAsync(() => Volatile.Read(ref merges) == 1, Timeouts.Shorter);
        var later = Enumerable.Range(1, 20).Select(DefragmentAsync).ToArray();
        await Until.TrueAsync(() => calls.Count == 21, Timeouts.Shorter);

        merged.Set();

        await Task.WhenAll([first, .. later]).WaitAsync(Timeouts.Shorter);
        merges.Should().BeInRange(2, 10, "a call that is counted may not have asked for its merge yet");
    }

    [Fact]
    public async Task Hash_WhosePeerLeaves_IsNoLongerAwaited()
    {
        var calls = new PendingCalls(_options);
        await using var host = await ApiHost.ServeAsync(
            new InstantNode(calls) { HoldsReplies = true },
            calls,
            _options
        );
        using var leaving = new CancellationTokenSource();
        var hash = host.Services.PeerCalls.AnswerAsync("hashkv", default, leaving.Token).AsTask();
        calls.Count.Should().Be(1);

        await leaving.CancelAsync();

        calls.Count.Should().Be(0);
        await Awaiting(() => hash).Should().ThrowAsync<GrpcException>();
    }

    private static async Task LeaveAsync(ApiHost host, string method, byte[] request, Func<bool> hasBegun)
    {
        using var leaving = new CancellationTokenSource();
        var call = host.Channel.UnaryAsync(ApiHost.Path(method), request, options: null, leaving.Token);
        await Until.TrueAsync(hasBegun, Timeouts.Shorter);
        await leaving.CancelAsync();
        await Awaiting(() => call).Should().ThrowAsync<GrpcException>().WithMessage("context canceled");
    }
}
