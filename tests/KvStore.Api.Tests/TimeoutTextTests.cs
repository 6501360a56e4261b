using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Api.Tests;

/// <summary>
/// A write that gets no reply fails at the server's timeout. The error text depends on the state of the cluster during
/// the wait.
/// </summary>
public sealed class TimeoutTextTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();

    private ApiHost _host = null!;

    private ApiOptions _options = null!;

    /// <summary>How long each write in these tests has waited when the server times it out.</summary>
    private TimeSpan Waited => _options.RequestTimeout + _options.TimeoutSlack + TimeSpan.FromSeconds(1);

    public async ValueTask InitializeAsync()
    {
        _options = new ApiOptions { Time = _time };
        _host = await ApiHost.StartAsync(_options);
        _host.Member.HoldsReplies = true;
        _host.Member.Status = _host.Member.Status with { Leader = new MemberId(0xB), Role = NodeRole.Follower };
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Write_WhileNothingChanged_TimedOut() =>
        (await PutAsync()).Should().Be("Unavailable: etcdserver: request timed out");

    [Fact]
    public async Task Write_WithoutAConnectionToTheLeader_SaysSo()
    {
        _host.Peers.Connected = null;
        (await PutAsync()).Should().Be("Unavailable: etcdserver: request timed out, possibly due to connection lost");
    }

    [Fact]
    public async Task Write_BegunWhileTheLastLeaderFailed_SaysSo()
    {
        var begun = _host.Member.Now - Waited;
        _host.Member.Status = _host.Member.Status with { LeaderSince = begun + _options.ElectionTimeout };
        (await PutAsync())
            .Should()
            .Be("Unavailable: etcdserver: request timed out, possibly due to previous leader failure");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Write_BegunOutsideThatWindow_TimedOut(int elections)
    {
        var begun = _host.Member.Now - Waited;
        _host.Member.Status = _host.Member.Status with { LeaderSince = begun + (elections * _options.ElectionTimeout) };
        (await PutAsync()).Should().Be("Unavailable: etcdserver: request timed out");
    }

    private Task<string> PutAsync()
    {
        _host.Member.AtNextProposal = () => _time.Advance(Waited);
        return _host.RefusalAsync("KV/Put", KvServiceTests.Put("k", "v"));
    }
}
