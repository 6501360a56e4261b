using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>Small request/response calls between members.</summary>
public sealed class PeerCallTests
{
    [Fact]
    public async Task Call_Answered_CarriesBytesAndTheCaller()
    {
        await using var pair = await Pair.StartAsync();
        pair.B.Network.Handle("lease.renew", (from, request, _) =>
            ValueTask.FromResult<ReadOnlyMemory<byte>>(new[] { (byte)from.Value, request.Span[0] })
        );
        var answer = await pair.A.Network.CallAsync(pair.B.Id, "lease.renew", new byte[] { 9 }, Timeouts.Shortest);
        answer.ToArray().Should().Equal(1, 9);
    }

    [Fact]
    public async Task Call_Refused_CarriesCodeAndText()
    {
        await using var pair = await Pair.StartAsync();
        pair.B.Network.Handle("promote", (_, _, _) =>
            throw new GrpcException(StatusCode.FailedPrecondition, "etcdserver: can only promote a learner member")
        );
        var thrown = (
            await Awaiting(() => pair.A.Network.CallAsync(pair.B.Id, "promote", default, Timeouts.Shortest))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown
            .Status.Should()
            .Be(new GrpcStatus(StatusCode.FailedPrecondition, "etcdserver: can only promote a learner member"));
        var unknown = (
            await Awaiting(() => pair.A.Network.CallAsync(pair.B.Id, "nothing", default, Timeouts.Shortest))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        unknown.Status.Should().Be(new GrpcStatus(StatusCode.Unimplemented, "unknown peer method nothing"));
        var nobody = (
            await Awaiting(() => pair.A.Network.CallAsync(new MemberId(77), "nothing", default, Timeouts.Shortest))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        (nobody.Code, nobody.NeverSent).Should().Be((StatusCode.Unavailable, true));
    }

    [Fact]
    public async Task Call_TooLarge_IsRefused()
    {
        // etcd #22147: the size of a peer's request is limited.
        await using var pair = await Pair.StartAsync();
        pair.B.Network.Handle("big", (_, _, _) => ValueTask.FromResult<ReadOnlyMemory<byte>>(default));
        var max = pair.B.Network.Options.CallBytesMax;
        var thrown = (
            await Awaiting(() => pair.A.Network.CallAsync(pair.B.Id, "big", new byte[max + 1], Timeouts.Shortest))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(GrpcTexts.TooLarge(max + 1, max));
    }

    [Fact]
    public async Task Stranger_OnlyWhereAllowed_IsAnswered()
    {
        await using var member = await Member.StartAsync(1);
        member.Network.Handle(
            "members",
            (from, _, _) => ValueTask.FromResult<ReadOnlyMemory<byte>>(new[] { (byte)from.Value }),
            openToStrangers: true
        );
        member.Network.Handle("lease.renew", (_, _, _) => ValueTask.FromResult<ReadOnlyMemory<byte>>(default));
        var answer = await PeerNetwork.AskAsync(
            ["http://127.0.0.1:1", .. member.Urls],
            "members",
            default,
            tls: null,
            Timeouts.Shortest
        );
        answer.ToArray().Should().Equal(0);
        var thrown = (
            await Awaiting(() =>
                    PeerNetwork.AskAsync(member.Urls, "lease.renew", default, tls: null, Timeouts.Shortest)
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown
            .Status.Should()
            .Be(new GrpcStatus(StatusCode.InvalidArgument, "the peer handshake is missing or invalid"));
    }

    [Fact]
    public async Task RoundTrip_IsMeasured()
    {
        var measured = new TaskCompletionSource<(MemberId, TimeSpan)>();
        await using var a = await Member.StartAsync(
            1,
            new PeerEvents { OnRoundTrip = (member, trip) => measured.TrySetResult((member, trip)) },
            options => options with { ProbeInterval = TimeSpan.FromMilliseconds(20) }
        );
        await using var b = await Member.StartAsync(2);
        a.Meet(b);
        a.Start();
        b.Start();
        var (member, trip) = await measured.Task.WaitAsync(Timeouts.Shortest);
        member.Should().Be(b.Id);
        trip.Should().BeGreaterThan(TimeSpan.Zero);
    }
}
