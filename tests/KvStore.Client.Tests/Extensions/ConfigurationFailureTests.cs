using System.Collections.Concurrent;
using System.Threading.Channels;
using Google.Protobuf;
using KvStore.Client.Extensions;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;
using KvStore.TestServer;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests the configuration provider after its first load: outages, callbacks that throw, and reloads that race with the
/// watch.
/// </summary>
public sealed class ConfigurationFailureTests
{
    private static readonly GrpcStatus _noLeader = new(StatusCode.Unavailable, "etcdserver: no leader");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Outage_AfterTheLoad_IsReported_UntilTheWatchRunsAgain(bool callbackThrows)
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var log = new KeptLog();
        var time = new FakeTimeWithRealTimers();
        var failures = new ConcurrentQueue<Exception>();
        using var root = Build(server.Endpoint, time, failed =>
        {
            failures.Enqueue(failed);
            if (callbackThrows)
                throw new InvalidOperationException("a mistake of the application");
        });
        var provider = (KvStoreConfigurationProvider)root.Providers.Single();
        provider.LogTo(log);

        await server.StopAsync();
        await Until.TrueAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return Task.FromResult(!failures.IsEmpty);
        });
        failures.First().Message.Should().Match($"the watch could not continue within 00:00:10 ({server.Endpoint}: *)");
        provider.LastFailure!.Message.Should().Contain(server.Endpoint);
        log.Lines.Should()
            .Contain($"Warning: Cannot load the configuration with the prefix app/: {failures.First().Message}");

        await server.RestartAsync();
        await Until.TrueAsync(() => provider.LastFailure is null);
        using var client = new KvClient(server.Endpoint);
        await client.Kv.PutAsync("app/Name", "back");
        await UntilNameAsync(root, "back");
        log.Lines.Any(static line => line.StartsWith("Warning: OnFailure", StringComparison.Ordinal))
            .Should()
            .Be(callbackThrows);
    }

    /// <summary>
    /// The provider reports a watch that is down for 10 s. In each simulated election, the member refuses seven watch
    /// streams, which takes under 4 s. Only all elections together exceed 10 s. The fake clock advances only by the
    /// client's backoffs.
    /// </summary>
    [Fact]
    public async Task LeaderChanges_AreNotReported_ButALongTimeWithoutALeaderIs()
    {
        var streams = 0;
        var failure = new TaskCompletionSource<(Exception Failure, int Streams)>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Range, (_, _) => Held(5, "first"))
                .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    if (Interlocked.Increment(ref streams) is var stream and <= 40 && stream % 8 == 0)
                        await responses.WriteAsync(
                            new WatchResponse
                            {
                                Header = new ResponseHeader { Revision = 5 },
                                Created = true,
                            }
                        );
                    throw ScriptedMember.Refusal(_noLeader);
                })
        );
        using var root = Build(member.Endpoint, new SkippedPauses(), failed => failure.TrySetResult((failed, streams)));
        var reported = await failure.Task.WaitAsync(Timeouts.Usual);
        reported.Streams.Should().BeGreaterThan(50);
        reported.Failure.Message.Should().EndWith($"({member.Endpoint}: etcdserver: no leader)");
    }

    /// <summary>
    /// A reload of the configuration races with a watch event. The fake member sends revision 6 to the old watch, and
    /// then answers the reload with an older revision: 5, or 2 as after a restore.
    /// </summary>
    [Theory]
    [InlineData(5)]
    [InlineData(2)]
    public async Task Reload_BesideABatch_ContinuesFromItsOwnRevision(long reloaded)
    {
        var reads = 0;
        var starts = Channel.CreateUnbounded<long>();
        var reloading = new TaskCompletionSource();
        var sent = new TaskCompletionSource();
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .AddMethod(ScriptedMember.Range, async (RangeRequest _, global::Grpc.Core.ServerCallContext _) =>
                {
                    if (++reads == 1)
                        return Held(5, "first");
                    reloading.SetResult();
                    await sent.Task;
                    return Held(reloaded, "reloaded");
                })
                .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    var start = requests.Current.CreateRequest.StartRevision;
                    var isFirst = !reloading.Task.IsCompleted;
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = new ResponseHeader { Revision = start - 1 },
                            Created = true,
                        }
                    );
                    starts.Writer.TryWrite(start);
                    await reloading.Task;
                    var change = new Event { Kv = Name(start, isFirst ? "from the old watch" : "newest") };
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = new ResponseHeader { Revision = start },
                            Events = { change },
                        }
                    );
                    sent.TrySetResult();
                    // The stream stays open until the client ends it.
                    await requests.MoveNext(call.CancellationToken);
                })
        );
        var failures = new ConcurrentQueue<Exception>();
        using var root = Build(member.Endpoint, TimeProvider.System, failures.Enqueue);
        (await starts.Reader.ReadAsync(Limits.Patient())).Should().Be(6);
        var seen = new ConcurrentQueue<string?>();
        using var listening = ChangeToken.OnChange(root.GetReloadToken, () => seen.Enqueue(root["Name"]));

        root.Reload();
        (await starts.Reader.ReadAsync(Limits.Patient())).Should().Be(reloaded + 1);
        await UntilNameAsync(root, "newest");
        seen.Should().NotContain("from the old watch");
        failures.OfType<CompactedException>().Should().HaveCount(reloaded < 5 ? 1 : 0);
    }

    /// <summary>
    /// The configuration provider sees revision 9, and then its watches are refused until it reads all keys again. It
    /// must report a failure if that read returns a revision below 9.
    /// </summary>
    [Theory]
    [InlineData(7, 1)]
    [InlineData(9, 0)]
    public async Task Read_AfterALongOutage_ReportsALowerRevision(long revision, int reports)
    {
        var reads = 0;
        var streams = 0;
        var failures = new ConcurrentQueue<Exception>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Range, (_, _) => ++reads == 1 ? Held(5, "first") : Held(revision, "read again"))
                .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    if (++streams == 1)
                    {
                        await responses.WriteAsync(
                            new WatchResponse
                            {
                                Header = new() { Revision = 5 },
                                Created = true,
                            }
                        );
                        await responses.WriteAsync(
                            new WatchResponse
                            {
                                Header = new() { Revision = 9 },
                                Events = { new Event { Kv = Name(9, "changed") } },
                            }
                        );
                    }

                    if (reads == 1)
                        throw ScriptedMember.Refusal(_noLeader);
                    await requests.MoveNext(call.CancellationToken);
                })
        );
        using var root = Build(member.Endpoint, new SkippedPauses(), failures.Enqueue);
        await UntilNameAsync(root, "read again");
        failures
            .OfType<CompactedException>()
            .Select(static replaced => (replaced.IsStoreReplaced, replaced.Message))
            .Should()
            .Equal(
                Enumerable.Repeat(
                    (true, "kvstore: the store was restored or emptied: its revision went back from 9 to 7"),
                    reports
                )
            );
    }

    [Fact]
    public async Task Reload_ByAListener_KeepsTheWatchRunning()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        using var root = Build(server.Endpoint, TimeProvider.System, onFailure: null);
        var reloaded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listening = root.GetReloadToken()
            .RegisterChangeCallback(
                _ =>
                {
                    root.Reload();
                    reloaded.SetResult();
                },
                state: null
            );
        await client.Kv.PutAsync("app/Name", "first");
        await reloaded.Task.WaitAsync(Timeouts.Usual);
        await client.Kv.PutAsync("app/Name", "second");
        await UntilNameAsync(root, "second");
    }

    [Fact]
    public async Task Dispose_ByAListener_Returns()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        var root = Build(server.Endpoint, TimeProvider.System, onFailure: null);
        var disposed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        root.GetReloadToken()
            .RegisterChangeCallback(
                _ =>
                {
                    root.Dispose();
                    disposed.SetResult();
                },
                state: null
            );
        await client.Kv.PutAsync("app/Name", "first");
        await Awaiting(() => disposed.Task).Should().CompleteWithinAsync(Timeouts.Usual);
    }

    private static ConfigurationRoot Build(string endpoint, TimeProvider time, Action<Exception>? onFailure) =>
        (ConfigurationRoot)
            new ConfigurationBuilder()
                .AddKvStore(
                    new KvStoreConfigurationOptions
                    {
                        Client = new KvClientOptions
                        {
                            Endpoints = [endpoint],
                            Time = time,
                            CallTimeout = null,
                        },
                        Prefix = "app/",
                        LoadTimeout = Timeouts.Usual,
                        RetryPause = TimeSpan.FromMilliseconds(50),
                        OnFailure = onFailure,
                    }
                )
                .Build();

    private static Task UntilNameAsync(ConfigurationRoot root, string name) =>
        Until.TrueAsync(() => root["Name"] == name);

    private static RangeResponse Held(long revision, string name) =>
        new()
        {
            Header = new ResponseHeader { Revision = revision },
            Count = 1,
            Kvs = { Name(revision, name) },
        };

    private static KeyValue Name(long revision, string name) =>
        new()
        {
            Key = ByteString.CopyFromUtf8("app/Name"),
            Value = ByteString.CopyFromUtf8(name),
            ModRevision = revision,
        };
}
