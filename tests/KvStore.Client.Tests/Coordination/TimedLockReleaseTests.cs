using KvStore.Testing;
using KvStore.TestServer;

namespace KvStore.Client.Tests;

/// <summary>Tests the release of a lock that was acquired with the client's <c>TryLockAsync</c>.</summary>
public sealed class TimedLockReleaseTests
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task Lock_WhileTheCallbacksOfLostRun_IsStillHeld()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        var held = await client.TryLockAsync("lock", TimeSpan.Zero, _hour);
        var rivalGotLock = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var callback = held!.Lost.Register(() => rivalGotLock.SetResult(CanLock(client)));

        await held.DisposeAsync();

        (await rivalGotLock.Task.WaitAsync(Timeouts.Usual)).Should().BeFalse();
        await using var next = await client.TryLockAsync("lock", Timeouts.Usual, _hour);
        next.Should().NotBeNull();
    }

    /// <summary>
    /// Blocks the calling thread on purpose, like a callback that waits for the work under the lock to stop.
    /// </summary>
    private static bool CanLock(KvClient client) =>
        client.TryLockAsync("lock", TimeSpan.FromMilliseconds(200), _hour).GetAwaiter().GetResult() is not null;
}
