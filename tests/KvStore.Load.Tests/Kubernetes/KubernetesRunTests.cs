using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>Runs the whole Kubernetes load against a member, through a proxy that injects one fault.</summary>
[Trait("Tier", "e2e")]
public sealed class KubernetesRunTests(OneMember member) : IClassFixture<OneMember>
{
    // A run of 300 ms makes 40 watched writes (15 of the node's lease, 1 of its status, 21 of pods, 3 of other
    // objects), and creates 15 Kubernetes Event objects.
    private const int WatchedWrites = 40;
    private const int Writes = WatchedWrites + 15;

    private static readonly KubernetesModel _small = KubernetesModel.Of(1) with
    {
        Pods = 60,
        Events = 5,
        LeasesPerSecond = 50,
        PodsPerSecond = 10,
        ReadsPerSecond = 50,
    };

    private readonly string _prefix = $"/{Guid.NewGuid():N}/";
    private int _faults;

    [Fact]
    public async Task CorrectStore_GetsEveryWrite_AndEachWatchEveryEvent()
    {
        var result = await RunAsync(new FaultyStore(member.Endpoint));

        (result.Writes.Count, result.Events.Count, result.Reads.Count, result.Progress.Count)
            .Should()
            .Be((Writes, 3 * WatchedWrites, 15, 9));
        result.UsedRangeStream.Should().BeTrue();
        ShouldHaveOnly(result, new KubernetesFaults());
    }

    // Only the connection of the pods goes through the proxy.
    [Fact]
    public async Task Connection_OfAResource_CarriesEachKindOfItsCalls_AndNoOthers()
    {
        var calls = new ConcurrentQueue<(string Method, bool IsOfPods)>();
        var pods = new KubernetesResources(_small, _prefix, TimeSpan.Zero, new KubernetesTally()).Pods;
        await using var store = new FaultyStore(member.Endpoint)
        {
            OnCall = (method, request) =>
            {
                calls.Enqueue((method, request.AsSpan().IndexOf(pods.Prefix.Span) >= 0));
                return Task.FromResult<byte[]?>(null);
            },
        };
        await store.StartAsync();
        using var direct = new GrpcChannel(member.Endpoint);
        using var proxied = new GrpcChannel(store.Endpoint);
        var sets = Enumerable.Repeat<GrpcChannel[]>([direct], KubernetesModel.Resources).ToArray();
        sets[pods.Index] = [proxied];
        var run = new KubernetesRun(PlanOf(direct, _small) with { ResourceChannels = sets });

        await run.RunAsync(TestContext.Current.CancellationToken);

        calls.Distinct().Order().Should().Equal(("Range", true), ("RangeStream", true), ("Txn", true), ("Watch", true));
    }

    [Fact]
    public async Task WriteThatIsAcknowledgedButNotStored_IsMissing()
    {
        var acknowledgement = new TxnResponse
        {
            Header = new ResponseHeader { Revision = 2 },
            Succeeded = true,
        }.ToByteArray();

        var result = await RunAsync(
            new FaultyStore(member.Endpoint)
            {
                OnCall = (method, request) =>
                    Task.FromResult(IsCreate(method, request, "events/") && IsFirstFault() ? acknowledgement : null),
            }
        );

        ShouldHaveOnly(result, new KubernetesFaults { MissingWrites = 1 });
        result
            .Faults.Examples.Should()
            .ContainSingle()
            .Which.Should()
            .Match($"{_prefix}events/* is missing, but revision 2 was acknowledged");
        result.Reasons.Should().Contain("acknowledged writes that are missing: 1");
    }

    [Fact]
    public async Task EventThatIsDropped_IsMissing() =>
        ShouldHaveOnly(
            await RunWithFirstEventAsync(static _ => [], static (_, second) => [second]),
            new KubernetesFaults { MissingEvents = 1 }
        );

    [Fact]
    public async Task EventThatIsSentTwice_IsDoubled() =>
        ShouldHaveOnly(
            await RunWithFirstEventAsync(static first => [first], static (first, second) => [second, first]),
            new KubernetesFaults { DoubledEvents = 1 }
        );

    [Fact]
    public async Task EventThatIsOvertaken_IsReordered() =>
        ShouldHaveOnly(
            await RunWithFirstEventAsync(static _ => [], static (first, second) => [second, first]),
            new KubernetesFaults { ReorderedEvents = 1 }
        );

    [Fact]
    public async Task WatchThatBreaks_IsAFailedCall_AndResumesWithoutAGap()
    {
        var result = await RunWithFirstEventAsync(
            static first => [first],
            static (_, _) => throw new GrpcException(StatusCode.Unavailable, "broken")
        );

        ShouldHaveOnly(result, new KubernetesFaults(), "watch: Unavailable: broken");
        result.Events.Count.Should().Be(3 * WatchedWrites);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task WriteThatFails_IsAFailedCall_WhetherOrNotItTookEffect(bool takesEffect)
    {
        // Fails an update of the node's lease, so that the next update compares a revision that may be outdated.
        bool Fails(string method, byte[] request) =>
            method == "Txn"
            && TxnRequest.Parser.ParseFrom(request).Compare is [{ ModRevision: > 1 } compare]
            && Is(compare.Key, "leases/")
            && IsFirstFault();
        var lost = new GrpcException(StatusCode.Unavailable, "lost");

        var result = await RunAsync(
            takesEffect
                ? new FaultyStore(member.Endpoint)
                {
                    AnswersOf = (method, request) => Fails(method, request) ? _ => throw lost : null,
                }
                : new FaultyStore(member.Endpoint)
                {
                    OnCall = (method, request) => Fails(method, request) ? throw lost : Task.FromResult<byte[]?>(null),
                }
        );

        ShouldHaveOnly(result, new KubernetesFaults(), "put: Unavailable: lost");
        (result.Writes.Count, result.Events.Count)
            .Should()
            .Be((Writes - 1, 3 * (takesEffect ? WatchedWrites : WatchedWrites - 1)));
    }

    // The proxy holds the first update of the node's Lease until the last Kubernetes Event is created, at 280 ms. The
    // Lease's later updates are due every 20 ms, and queue up in the client.
    [Fact]
    public async Task WriteThatIsHeldUp_DoesNotStopTheSchedule_AndTheWritesBehindItCountTheirWait()
    {
        var lastEvent = new TaskCompletionSource();
        var events = 0;

        var result = await RunAsync(
            new FaultyStore(member.Endpoint)
            {
                OnCall = async (method, request) =>
                {
                    if (
                        IsCreate(method, request, "events/")
                        && Interlocked.Increment(ref events) == Writes - WatchedWrites
                    )
                        lastEvent.SetResult();
                    if (
                        method == "Txn"
                        && TxnRequest.Parser.ParseFrom(request).Compare is [var compare]
                        && Is(compare.Key, "leases/")
                    )
                        await lastEvent.Task;
                    return null;
                },
            }
        );

        ShouldHaveOnly(result, new KubernetesFaults());
        result.Writes.Micros(90).Should().BeGreaterThan(150_000);
        result.Events.Micros(90).Should().BeGreaterThan(150_000);
        result.Reasons.Should().ContainMatch("99 % of the writes took up to * ms; the limit is 100 ms");
    }

    // The proxy refuses RangeStream, the first time with a stream reset, as etcd 3.5 sometimes does. A sixtieth of the
    // Kubernetes Events expires each minute, so 11,000 Events need a second page even after a slow run.
    [Fact]
    public async Task StoreWithoutRangeStream_IsListedInPagesAtOneRevision()
    {
        var pages = new ConcurrentQueue<RangeRequest>();

        var result = await RunAsync(
            new FaultyStore(member.Endpoint)
            {
                OnCall = (method, request) =>
                {
                    if (
                        method == "Range"
                        && RangeRequest.Parser.ParseFrom(request) is { Limit: > 0 } page
                        && Is(page.Key, "events/")
                    )
                        pages.Enqueue(page);
                    return method == "RangeStream"
                        ? throw (
                            IsFirstFault()
                                ? new GrpcException(StatusCode.Unavailable, "reset")
                                : new GrpcException(StatusCode.Unimplemented, "unknown method")
                        )
                        : Task.FromResult<byte[]?>(null);
                },
            },
            _small with
            {
                Events = 11_000,
            }
        );

        ShouldHaveOnly(result, new KubernetesFaults());
        result.UsedRangeStream.Should().BeFalse();
        pages.Select(static page => (page.Limit, page.Revision > 0)).Should().Equal((10_000, false), (10_000, true));
    }

    // This test lists keys without leases, and makes no timed writes, so its result does not depend on the machine's
    // speed.
    [Theory]
    [InlineData(true, "RangeStream")]
    [InlineData(false, "Range")]
    public async Task StoreWithRangeStream_IsListedInTheSamePages_ByEitherCall(bool mayUseRangeStream, string call)
    {
        const int Keys = 10_001;
        var pages = new ConcurrentQueue<(string Method, long Limit, bool HasRevision)>();
        await using var store = new FaultyStore(member.Endpoint)
        {
            OnCall = (method, request) =>
            {
                var range = method is "Range" or "RangeStream" ? RangeRequest.Parser.ParseFrom(request) : null;
                if (range is { Limit: > 0 } && Is(range.Key, "events/"))
                    pages.Enqueue((method, range.Limit, range.Revision > 0));
                return Task.FromResult<byte[]?>(null);
            },
        };
        await store.StartAsync();
        using var channel = new GrpcChannel(store.Endpoint);
        var plan = PlanOf(channel, _small) with { MayUseRangeStream = mayUseRangeStream };
        var link = new ServerLink(number: 0, plan);
        var events = new KubernetesResources(plan.Model, _prefix, plan.Duration, new KubernetesTally()).Events;
        foreach (var numbers in Enumerable.Range(0, Keys).Chunk(125))
        {
            var request = new TxnRequest();
            foreach (var number in numbers)
                request.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = events.KeyOf(number) } });
            await link.TxnAsync(events, request);
        }

        var lister = new ResourceLister(link, plan);
        var listed = 0;

        await lister.ListAsync(events, _ => listed++, TestContext.Current.CancellationToken);

        listed.Should().Be(Keys);
        lister.UsesRangeStream.Should().Be(mayUseRangeStream);
        pages.Should().Equal((call, 10_000, false), (call, 10_000, true));
    }

    private static void ShouldHaveOnly(KubernetesResult result, KubernetesFaults faults, params string[] failures)
    {
        result.Failures.Should().Equal(failures.ToDictionary(static failure => failure, static _ => 1L));
        result
            .Faults.Should()
            .BeEquivalentTo(
                faults with
                {
                    Examples = result.Faults.Examples,
                },
                string.Join("; ", result.Faults.Examples)
            );
    }

    private bool IsFirstFault() => Interlocked.Increment(ref _faults) == 1;

    private bool Is(ByteString key, string resource) =>
        key.ToStringUtf8().StartsWith(_prefix + resource, StringComparison.Ordinal);

    private bool IsCreate(string method, byte[] request, string resource) =>
        method == "Txn"
        && TxnRequest.Parser.ParseFrom(request).Compare is [{ ModRevision: 0 } compare]
        && Is(compare.Key, resource);

    /// <summary>
    /// Runs the load, while the callbacks replace the first and the second event of one watch on pods.
    /// </summary>
    private Task<KubernetesResult> RunWithFirstEventAsync(
        Func<Event, Event[]> atFirst,
        Func<Event, Event, Event[]> atSecond
    )
    {
        var seen = new List<Event>();
        Event[] Changed(Event next)
        {
            seen.Add(next);
            return seen.Count switch
            {
                1 => atFirst(next),
                2 => atSecond(seen[0], next),
                _ => [next],
            };
        }

        IEnumerable<byte[]> Answers(byte[] encoded) =>
            WatchResponse.Parser.ParseFrom(encoded) is { Events.Count: > 0 } answer
                ? answer
                    .Events.SelectMany(Changed)
                    .Select(each => new WatchResponse { Header = answer.Header, Events = { each } }.ToByteArray())
                : [encoded];

        return RunAsync(
            new FaultyStore(member.Endpoint)
            {
                AnswersOf = (method, request) =>
                    method == "Watch"
                    && Is(WatchRequest.Parser.ParseFrom(request).CreateRequest.Key, "pods/")
                    && IsFirstFault()
                        ? Answers
                        : null,
            }
        );
    }

    private async Task<KubernetesResult> RunAsync(FaultyStore store, KubernetesModel? model = null)
    {
        await using var disposed = store;
        await store.StartAsync();
        using var channel = new GrpcChannel(store.Endpoint);
        var run = new KubernetesRun(PlanOf(channel, model ?? _small));
        return await run.RunAsync(CancellationToken.None);
    }

    /// <summary>
    /// With a period of an hour, no compaction runs. A compaction could overtake a watch on a busy machine.
    /// </summary>
    private KubernetesPlan PlanOf(GrpcChannel channel, KubernetesModel model) =>
        new()
        {
            Model = model,
            Prefix = _prefix,
            Channels = [channel],
            ResourceChannels =
            [
                [channel],
            ],
            Options = CallOptions.None,
            Period = TimeSpan.FromHours(1),
            Duration = TimeSpan.FromMilliseconds(299),
            WarmUp = TimeSpan.Zero,
        };
}
