using System.Net;
using System.Net.Sockets;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>
/// Tests two members, named Open and Closed, of which only Closed can dial the other. Open knows Closed by a port where
/// nothing listens, so it must ask Closed to call back.
/// </summary>
public sealed class CallBackTests : IAsyncDisposable
{
    private const string OneWayLine = "cannot connect to the peer URL of a member";

    private readonly int _closedPort = FreePorts.Take(1)[0];
    private readonly Gate _gateOfOpen = new("open");
    private readonly Gate _gateOfClosed = new("closed");
    private readonly List<Member> _members = [];
    private int _disconnections;

    private Member Open => _members[0];

    private Member Closed => _members[1];

    [Theory]
    [InlineData(PeerChannel.Control, 100)]
    [InlineData(PeerChannel.Log, 3_000_000)]
    [InlineData(PeerChannel.Snapshot, 1_000_000)]
    public async Task Frames_OfEveryChannel_Arrive(PeerChannel channel, int length)
    {
        await StartAsync();
        await UntilConnectedAsync();
        var frame = new byte[length];
        new Random(1).NextBytes(frame);
        await Until.TrueAsync(
            () => Open.Network.TrySend(Closed.Id, channel, frame) && !Closed.Inbox.IsEmpty(channel),
            Timeouts.Shorter
        );
        var (from, arrived) = await Closed.Inbox.NextAsync(channel);
        (from, arrived.AsSpan().SequenceEqual(frame)).Should().Be((Open.Id, true));
        Closed.Network.FeaturesOf(Open.Id).Should().Be(PeerFeatures.All);
    }

    [Fact]
    public async Task ClosedPort_IsReportedOnBothSides_AndProbesReachTheGate()
    {
        await StartAsync();
        (await OneWayReasonAsync()).Should().Contain("connection refused");
        Open.Network.Counters.Single().IsOneWay.Should().BeTrue();
        var told = await Closed.Log.FirstAsync(
            "another member cannot connect to this member's peer URL",
            Timeouts.Shorter
        );
        told["remote-peer-id"].Should().Be(Open.Id.ToString());
        _gateOfOpen.Name = "newer";
        await Until.TrueAsync(() => _gateOfClosed.LastAdmitted == "newer", Timeouts.Shorter);
    }

    [Fact]
    public async Task Port_ThatNeverAnswers_IsCalledBack()
    {
        using var silent = new TcpListener(IPAddress.Loopback, _closedPort);
        silent.Start();
        await StartAsync(connectTimeout: TimeSpan.FromSeconds(1));
        await UntilConnectedAsync();
        await Open.SendUntilTakenAsync(Closed, PeerChannel.Log, [7]);
        (await Closed.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shorter)).Frame.Should().Equal(7);
    }

    [Fact]
    public async Task Address_ThatTakesStreamsButNoGrpc_AsBehindAnHttpProxy_IsReported_AndCallsArrive()
    {
        _members.Add(
            await Member.StartAsync(1, change: static options =>
                options with
                {
                    ProbeInterval = TimeSpan.FromMilliseconds(50),
                }
            )
        );
        _members.Add(await Member.StartAsync(2));
        await using var proxy = await GrpcHost.StartAsync(
            static _ => { },
            rest: http => Closed.Network.ReceiveAsync(http, CancellationToken.None)
        );
        Closed.Network.Handle("echo", static (_, request, _) => ValueTask.FromResult(request));
        Open.Network.SetPeer(Closed.Id, [proxy.Endpoint]);
        Closed.Start();
        Open.Start();
        await Until.TrueAsync(() => Open.Network.ConnectedFor(Closed.Id) is not null, Timeouts.Shorter);
        Closed.Meet(Open);

        await OneWayReasonAsync();
        (await Open.Network.CallAsync(Closed.Id, "echo", new byte[] { 7 }, Timeouts.Shorter))
            .ToArray()
            .Should()
            .Equal(7);
        Open.Network.RemovePeer(Closed.Id);
    }

    [Fact]
    public async Task Address_OfAnotherMember_IsCalledBack()
    {
        await using var other = await Member.StartAsync(3, port: _closedPort);
        await StartAsync();
        (await OneWayReasonAsync()).Should().Be("member ID mismatch: sent to 2, this is 3");
        await Open.SendUntilTakenAsync(Closed, PeerChannel.Log, [7]).WaitAsync(Timeouts.Shorter);
        (await Closed.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shorter)).Frame.Should().Equal(7);
    }

    [Fact]
    public async Task Calls_AreAnswered_Refused_AndCancelled_AsOverGrpc()
    {
        await StartAsync();
        await UntilConnectedAsync();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Closed.Network.Handle("echo", (from, request, _) =>
            ValueTask.FromResult<ReadOnlyMemory<byte>>((byte[])[(byte)from.Value, .. request.Span])
        );
        Closed.Network.Handle("refuse", (_, _, _) =>
            throw new GrpcException(StatusCode.FailedPrecondition, "not a learner")
        );
        Closed.Network.Handle("hang", async (_, _, ended) =>
        {
            begun.TrySetResult();
            await new TaskCompletionSource()
                .Task.WaitAsync(ended)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancelled.TrySetResult();
            return default;
        });

        using var giveUp = new CancellationTokenSource();
        var hanging = FailureOfAsync("hang", 0, Timeouts.Shorter, giveUp.Token);
        var answers = await Task.WhenAll(
            Enumerable
                .Range(0, 200)
                .Select(i => Open.Network.CallAsync(Closed.Id, "echo", new[] { (byte)i }, Timeouts.Shorter))
        );
        answers
            .Select(static answer => (answer.Span[0], answer.Span[1]))
            .Should()
            .Equal(Enumerable.Range(0, 200).Select(static i => ((byte)1, (byte)i)));
        await begun.Task.WaitAsync(Timeouts.Shorter);
        await giveUp.CancelAsync();
        (await hanging).Code.Should().Be(StatusCode.Canceled);
        await cancelled.Task.WaitAsync(Timeouts.Shorter);

        var max = Open.Network.Options.CallBytesMax;
        (await Open.Network.CallAsync(Closed.Id, "echo", new byte[max], Timeouts.Shorter)).Length.Should().Be(max + 1);
        (await FailureOfAsync("echo", max + 1, Timeouts.Shorter)).Should().Be(GrpcTexts.TooLarge(max + 1, max));
        (await FailureOfAsync("refuse", 0, Timeouts.Shorter))
            .Should()
            .Be(new GrpcStatus(StatusCode.FailedPrecondition, "not a learner"));
        (await FailureOfAsync("nothing", 0, Timeouts.Shorter))
            .Should()
            .Be(new GrpcStatus(StatusCode.Unimplemented, "unknown peer method nothing"));
        (await FailureOfAsync("hang", 0, TimeSpan.FromMilliseconds(50))).Code.Should().Be(StatusCode.DeadlineExceeded);
        _gateOfClosed.Refuses = true;
        (await FailureOfAsync("echo", 0, Timeouts.Shorter)).Should().Be(Gate.Refusal.Status);
    }

    [Fact]
    public async Task Call_WhoseMemberStops_FailsAtOnce_AndTheLossIsReported()
    {
        await StartAsync();
        await UntilConnectedAsync();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Closed.Network.Handle("hang", async (_, _, _) =>
        {
            begun.SetResult();
            return await new TaskCompletionSource<ReadOnlyMemory<byte>>().Task;
        });
        var hanging = FailureOfAsync("hang", 0, TimeSpan.FromHours(1));
        await begun.Task.WaitAsync(Timeouts.Shorter);
        await Closed.Network.DisposeAsync();
        (await hanging.WaitAsync(Timeouts.Shorter)).Code.Should().Be(StatusCode.Unavailable);
        await Until.TrueAsync(
            () => Open.Network.ConnectedFor(Closed.Id) is null && !Open.Network.Counters.Single().IsOneWay,
            Timeouts.Shorter
        );
    }

    /// <summary>
    /// A member sends over a connection that its unreachable peer has dialled for it. The peer reads slowly, so that
    /// connection is still full of frames when the peer's own port becomes reachable.
    /// </summary>
    [Fact]
    public async Task Port_ThatOpensAgain_IsUsed_WithEveryFrameOnceAndInOrder()
    {
        await StartAsync();
        await UntilConnectedAsync();
        var offers = 0;
        Closed.Inbox.Takes = _ => Interlocked.Increment(ref offers) % 10 != 0;
        var sent = 0;
        void Send(int frames)
        {
            for (var i = 0; i < frames; i++)
                Open.Network.TrySend(Closed.Id, PeerChannel.Log, BitConverter.GetBytes(sent++)).Should().BeTrue();
        }

        Send(3000);
        await using var port = await Closed.ListenAtAsync(_closedPort);
        await Until.TrueAsync(
            () =>
            {
                Send(20);
                return Open.Log.With("can be reached again").Any() && Open.CalledBackStreams == 0;
            },
            Timeouts.Shorter
        );
        Send(20);
        for (var expected = 0; expected < sent; expected++)
            BitConverter
                .ToInt32((await Closed.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shorter)).Frame)
                .Should()
                .Be(expected);
        (Closed.Inbox.IsEmpty(PeerChannel.Log), _disconnections, Open.Network.Counters.Single().IsOneWay)
            .Should()
            .Be((true, 0, false));
    }

    [Fact]
    public async Task Caller_ThatTheGateRefuses_SendsNothing()
    {
        _gateOfClosed.Refuses = true;
        await StartAsync();
        await Until.TrueAsync(
            () =>
            {
                Open.Network.TrySend(Closed.Id, PeerChannel.Log, new byte[1]);
                return _gateOfClosed.Refusals > 10;
            },
            Timeouts.Shorter
        );
        (Open.Network.ConnectedFor(Closed.Id), Closed.Inbox.IsEmpty(PeerChannel.Log), Open.Log.With(OneWayLine).Any())
            .Should()
            .Be((null, true, false));
    }

    [Fact]
    public async Task Peer_ThatTheGateRefusesLater_GetsNoNewStream()
    {
        await StartAsync(connectTimeout: TimeSpan.FromSeconds(1));
        await UntilConnectedAsync();
        _gateOfOpen.Refuses = true;
        // The snapshot stream is the only stream without a connection yet. It drops its frames when its attempt to
        // connect fails.
        var dropped = Open.Network.Counters.Single().FramesDropped;
        Open.Network.TrySend(Closed.Id, PeerChannel.Snapshot, new byte[1]).Should().BeTrue();
        await Until.TrueAsync(() => Open.Network.Counters.Single().FramesDropped > dropped, Timeouts.Shorter);
        Closed.Inbox.IsEmpty(PeerChannel.Snapshot).Should().BeTrue();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
            await member.DisposeAsync();
    }

    private Task StartAsync() => StartAsync(Timeouts.Shorter);

    private async Task StartAsync(TimeSpan connectTimeout)
    {
        var events = new PeerEvents { OnDisconnected = (_, _) => Interlocked.Increment(ref _disconnections) };
        var interval = TimeSpan.FromMilliseconds(100);
        _members.Add(
            await Member.StartAsync(1, events, options =>
                options with
                {
                    Gate = _gateOfOpen,
                    ProbeInterval = interval,
                    ConnectTimeout = connectTimeout,
                    RedialAfter = connectTimeout,
                }
            )
        );
        _members.Add(
            await Member.StartAsync(2, change: options =>
                options with
                {
                    Gate = _gateOfClosed,
                    ConnectTimeout = Timeouts.Shorter,
                    RedialAfter = Timeouts.Shorter,
                }
            )
        );
        Open.Network.SetPeer(Closed.Id, [$"http://127.0.0.1:{_closedPort}"]);
        Closed.Meet(Open);
        Closed.Start();
        Open.Start();
    }

    private async Task<string?> OneWayReasonAsync() =>
        (string?)(await Open.Log.FirstAsync(OneWayLine, Timeouts.Shorter))["error"];

    private Task UntilConnectedAsync() =>
        Until.TrueAsync(
            () =>
                Open.Log.With(OneWayLine).Any()
                && Open.CalledBackStreams == 2
                && Open.Network.ConnectedFor(Closed.Id) is not null,
            Timeouts.Shorter
        );

    private async Task<GrpcStatus> FailureOfAsync(
        string method,
        int length,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    ) =>
        (
            await Awaiting(() =>
                    Open.Network.CallAsync(Closed.Id, method, new byte[length], timeout, cancellationToken)
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        )
            .Which
            .Status;

    private sealed class Gate(string name) : IPeerGate
    {
        public static readonly PeerAnswer Refusal = PeerAnswer.Refuse(PeerRefusal.OtherHistory, "history mismatch");

        private int _refusals;

        public string Name { get; set; } = name;

        public bool Refuses { get; set; }

        public int Refusals => Volatile.Read(ref _refusals);

        public string? LastAdmitted { get; private set; }

        public string BriefIntroduction => "brief";

        public string Introduce() => Name;

        public PeerAnswer Check(MemberId from, string? introduction) => Refuses ? Refusal : PeerAnswer.Accepted;

        public void OnAnswer(MemberId peer, PeerAnswer answer) { }

        public ValueTask<PeerAnswer> AdmitAsync(
            MemberId from,
            string? introduction,
            CancellationToken cancellationToken
        )
        {
            if (Refuses)
                Interlocked.Increment(ref _refusals);
            else
                LastAdmitted = introduction;
            return ValueTask.FromResult(Check(from, introduction));
        }
    }
}
