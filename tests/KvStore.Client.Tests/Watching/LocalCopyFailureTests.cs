using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Testing;
using KvStore.TestServer;
using NSubstitute;

namespace KvStore.Client.Tests;

/// <summary>Tests the client's local copy of a key range across outages and compactions.</summary>
public sealed class LocalCopyFailureTests
{
    [Fact]
    public async Task Copy_AfterAnOutageAndACompaction_HasTheChangesThatItMissed()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var log = new KeptLog();
        var time = new FakeTimeWithRealTimers();
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [server.Endpoint],
                Time = time,
                CallTimeout = null,
                LoggerFactory = log,
            }
        );
        await client.Kv.PutAsync("app/old", "1");
        await using var copy = await client.OpenLocalCopyAsync("app/");

        await server.StopAsync();
        await Until.TrueAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return copy.LastFailure is not null;
        });
        await log.UntilAsync("Warning: A local copy keeps its last state");
        copy.Current.Entries.Keys.Should().Equal("app/old");

        await server.RestartAsync();
        using var writer = new KvClient(server.Endpoint);
        await writer.Kv.DeleteAsync("app/old");
        await writer.Kv.CompactAsync((await writer.Kv.PutAsync("app/new", "2")).Revision);
        await Until.TrueAsync(() => copy.Current.Entries.ContainsKey("app/new"));
        copy.Current.Entries.Should().ContainSingle();
        copy.LastFailure.Should().BeNull();
    }

    [Fact]
    public async Task Copy_WhoseWatchIsCompacted_ReadsAgain_AndWatchesFromThere()
    {
        var client = Substitute.For<IKvClient>();
        client.Kv.GetRangeAsync(default).ReturnsForAnyArgs(Read("old", 2), Read("new", 9));
        var starts = new List<long>();
        var again = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        client
            .Watch.WatchAsync(default)
            .ReturnsForAnyArgs(call =>
            {
                starts.Add(call.Arg<WatchOptions>().From.Value);
                if (starts.Count == 1)
                    throw new CompactedException(new Revision(5));
                again.SetResult();
                throw new ObjectDisposedException("client");
            });

        await using var copy = await client.OpenLocalCopyAsync("");
        await again.Task.WaitAsync(Timeouts.Usual);
        starts.Should().Equal(3, 10);
        copy.Current.Entries.Keys.Should().Equal("new");
    }

    [Fact]
    public async Task Copy_WhoseSecondPageIsCompacted_ReadsAllKeysAtOnce()
    {
        var client = Substitute.For<IKvClient>();
        client.Kv.GetRangeAsync(default).ReturnsForAnyArgs(Read("old", 2) with { HasMore = true }, Read("new", 9));
        client
            .Kv.ReadAllAsync(default)
            .ReturnsForAnyArgs(_ => throw new GrpcException(StatusCode.OutOfRange, "compacted"));

        await using var copy = await client.OpenLocalCopyAsync("");
        copy.Current.Entries.Keys.Should().Equal("new");
    }

    private static RangeResult Read(string key, long revision)
    {
        var at = new Revision(revision);
        return new RangeResult([new KvEntry(key, "", at, at, Version: 1, LeaseId.None)], Count: 1, HasMore: false, at);
    }
}
