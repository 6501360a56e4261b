using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// The member is limited to one large range response at a time. Each test begins with a client that has stopped reading
/// in the middle of such a response.
/// </summary>
public sealed class ListPermitTests : IAsyncLifetime
{
    private const int Keys = 100;

    private static readonly RangeRequest _list = new()
    {
        Key = ByteString.CopyFromUtf8("k"),
        RangeEnd = ByteString.CopyFromUtf8("l"),
    };

    private readonly FakeTimeProvider _time = new();
    private ApiHost _host = null!;
    private PausedCall _begun = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync(new ApiOptions { Time = _time, ListsMax = 1 });
        for (var key = 0; key < Keys; key++)
            _host.Member.Apply(CommandKind.Put, KvServiceTests.Put($"k{key}", new string('v', 20_000)));
        _begun = await PausedCall.BeginAsync(_host, "KV/Range", _list);
    }

    public async ValueTask DisposeAsync()
    {
        _begun.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task LargeList_WaitsUntilTheBegunListHasEnded()
    {
        var next = await QueueListAsync();

        (await _begun.FinishAsync()).Should().NotBeNull();

        (await next).Kvs.Should().HaveCount(Keys);
    }

    [Fact]
    public async Task LargeList_WaitsForTwoSecondsAtMost_HoweverBusyTheMemberIs()
    {
        var next = await QueueListAsync();

        _time.Advance(TimeSpan.FromSeconds(2));

        (await next).Kvs.Should().HaveCount(Keys);
        (await _begun.FinishAsync()).Should().NotBeNull();
    }

    [Fact]
    public async Task Top_CountsTheWaitOfAList_AsQueue_NotAsAnswer()
    {
        var next = await QueueListAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
        await next;

        var waited = await _host.SlowCallAsync(static call => call.Method == "Range");

        // The permit is returned at some point within the two seconds.
        waited.QueueMicros.Should().BePositive();
        (waited.QueueMicros + waited.AnswerMicros).Should().BeLessThanOrEqualTo(2_000_000);
    }

    [Fact]
    public async Task SmallPage_DoesNotWait()
    {
        var page = await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest(_list) { Limit = 20 });

        page.Kvs.Should().HaveCount(20);
    }

    private async Task<Task<RangeResponse>> QueueListAsync()
    {
        var call = _host.CallAsync<RangeResponse>("KV/Range", _list);
        await Until.TrueAsync(() => call.IsCompleted || _host.Metric("kvstore_queue_calls{queue=\"lists\"}") == 1);
        call.IsCompleted.Should().BeFalse();
        return call;
    }
}
