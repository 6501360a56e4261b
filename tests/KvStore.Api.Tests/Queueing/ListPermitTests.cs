using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// The member has one permit for large lists, and its clock stands still. Each test begins with a client that has
/// stopped reading in the middle of such a list.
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
    public async Task LargeList_DoesNotWaitForASlowClient()
    {
        var next = _host.CallAsync<RangeResponse>("KV/Range", _list);

        (await next.WaitAsync(Timeouts.Shortest)).Kvs.Should().HaveCount(Keys);
        (await _begun.FinishAsync()).Should().NotBeNull();
    }

    [Fact]
    public async Task WaitingCall_GetsItsPermit_AfterAllWorkThatWasOutOfTurn()
    {
        var permits = new FairPermits(count: 1, Node.Overload.Reads, new ApiOptions { Time = _time });
        permits.TakeOutOfTurn();
        permits.TakeOutOfTurn();
        var waiting = permits.TakeAsync(flow: default, cost: 1, CancellationToken.None).AsTask();

        permits.Release();
        permits.AreAllTaken.Should().BeTrue();
        waiting.IsCompleted.Should().BeFalse();

        permits.Release();
        (await waiting).Should().BeNull();
    }
}
