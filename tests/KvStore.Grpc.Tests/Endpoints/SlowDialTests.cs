using System.Net;
using System.Net.Sockets;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>A slow connection attempt is kept while it may still succeed, and a dead address delays no call.</summary>
public sealed class SlowDialTests : IDisposable
{
    private static readonly byte[] _emptySettings = [0, 0, 0, 4, 0, 0, 0, 0, 0];

    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly ManualResetEventSlim _nameServerAnswers = new();
    private readonly TaskCompletionSource<string> _stall = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _lookups;

    public SlowDialTests() => _server.Start();

    private string Server => _server.LocalEndpoint.ToString()!;

    private GrpcChannelOptions Options =>
        new()
        {
            ConnectTimeout = TimeSpan.FromHours(1),
            RedialAfter = TimeSpan.FromMilliseconds(50),
            OnDialed = (_, failure) =>
            {
                if (failure?.Reason.Contains("DNS", StringComparison.Ordinal) == true)
                    _stall.TrySetResult(failure.Reason);
            },
            Names = new NameLookup(_ =>
            {
                Interlocked.Increment(ref _lookups);
                _nameServerAnswers.Wait(Timeouts.Usual);
                return [IPAddress.Loopback];
            }),
        };

    public void Dispose()
    {
        _nameServerAnswers.Set();
        _server.Dispose();
    }

    [Fact]
    public async Task Attempt_ByDefault_HasAtLeastTwentySeconds()
    {
        var time = new FakeTimeProvider();
        using var channel = new GrpcChannel(Server, new GrpcChannelOptions { Time = time });
        var connecting = channel.ConnectAsync(CancellationToken.None);
        using var first = await AcceptAsync();
        await first.ReceiveAsync(new byte[64]).WaitAsync(Timeouts.Usual);

        time.Advance(TimeSpan.FromSeconds(20));
        await first.SendAsync(_emptySettings);

        await Awaiting(() => connecting.WaitAsync(Timeouts.Usual)).Should().NotThrowAsync();
    }

    /// <summary>
    /// Two connection attempts are pending. Answering the first attempt simulates a slow link, and answering the second
    /// simulates a member that has come back.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Attempts_ThatStall_RunBesideEachOther(bool firstIsAnswered)
    {
        var time = new FakeTimeProvider();
        using var channel = new GrpcChannel(Server, Options with { Time = time });
        var connecting = channel.ConnectAsync(CancellationToken.None);
        using var first = await AcceptAsync();
        await Until.TrueAsync(() =>
        {
            time.Advance(Options.RedialAfter);
            return _server.Pending();
        });
        using var second = await AcceptAsync();

        await (firstIsAnswered ? first : second).SendAsync(_emptySettings);

        await connecting.WaitAsync(Timeouts.Usual);
        await Awaiting(() => UntilClosedAsync(firstIsAnswered ? second : first)).Should().NotThrowAsync();
    }

    [Fact]
    public async Task Lookup_ThatIsSlow_IsReported_AndAwaited()
    {
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        var options = Options;
        using GrpcChannel one = new($"member.test:{host.Port}", options),
            other = new($"member.test:{host.Port}", options);
        var joined = options.Names.FindAsync("member.test", CancellationToken.None);
        var call = one.UnaryAsync(TestMethods.Echo.Path, new byte[] { 7 });
        (await _stall.Task.WaitAsync(Timeouts.Usual)).Should().Be("i/o timeout: the DNS lookup takes too long");

        _nameServerAnswers.Set();

        (await call.WaitAsync(Timeouts.Usual)).ToArray().Should().Equal(7);
        (await joined).Should().Equal(IPAddress.Loopback);
        var before = _lookups;
        await other.ConnectAsync(CancellationToken.None).WaitAsync(Timeouts.Usual);
        _lookups.Should().BeGreaterThan(before, "no answer is cached");
    }

    [Fact]
    public async Task Lookups_OfOneNameAtOnce_AskTheNameServerOnce()
    {
        var names = Options.Names;
        var lookups = Enumerable.Range(0, 4).Select(_ => names.FindAsync("member.test", default)).ToList();
        _nameServerAnswers.Set();
        await Task.WhenAll(lookups).WaitAsync(Timeouts.Usual);
        _lookups.Should().Be(1);
    }

    [Fact]
    public async Task Call_ThatEndsWhileConnecting_NamesTheStep()
    {
        using var channel = new GrpcChannel("member.test:1", Options);
        using var cancel = new CancellationTokenSource();
        var call = channel.UnaryAsync(TestMethods.Echo.Path, default, cancellationToken: cancel.Token);
        var reason = await _stall.Task.WaitAsync(Timeouts.Usual);

        await cancel.CancelAsync();

        var failed = await Awaiting(() => call.WaitAsync(Timeouts.Usual)).Should().ThrowExactlyAsync<GrpcException>();
        ConnectionFailure
            .Of(failed.Which)
            .Should()
            .Be(new ConnectionFailure("member.test:1", ConnectionCause.Network, reason) { IsSlow = true });
    }

    [Fact]
    public async Task Stream_OfACallerThatRetries_FailsWhileConnectingStalls_AndTheNextCallWorks()
    {
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        using var channel = new GrpcChannel($"member.test:{host.Port}", Options with { BacksOff = true });
        using var early = channel.OpenStream(TestMethods.Chat.Path);
        var failed = await Awaiting(() => early.MoveNextAsync().AsTask().WaitAsync(Timeouts.Usual))
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        ConnectionFailure.Of(failed.Which)!.IsSlow.Should().BeTrue();

        _nameServerAnswers.Set();

        await channel.ConnectAsync(CancellationToken.None).WaitAsync(Timeouts.Usual);
        (await channel.UnaryAsync(TestMethods.Echo.Path, new byte[] { 7 })).ToArray().Should().Equal(7);
    }

    [Fact]
    public async Task Endpoint_ThatReturns_IsReachedWhileAnotherStalls()
    {
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        await using var link = new FaultyLink(host.Port);
        link.Set(LinkFault.Resets);
        using var channel = new GrpcChannel([Server, link.Endpoint], Options);
        var call = channel.UnaryAsync(TestMethods.Echo.Path, new byte[] { 7 });
        await Until.TrueAsync(() => link.Connections > 1);

        link.Set(LinkFault.None);

        (await call.WaitAsync(Timeouts.Usual)).ToArray().Should().Equal(7);
    }

    private static async Task UntilClosedAsync(Socket socket)
    {
        var buffer = new byte[64];
        int read;
        do
        {
            read = await socket.ReceiveAsync(buffer).WaitAsync(Timeouts.Usual);
        } while (read > 0);
    }

    private Task<Socket> AcceptAsync() => _server.AcceptSocketAsync().WaitAsync(Timeouts.Usual);
}
