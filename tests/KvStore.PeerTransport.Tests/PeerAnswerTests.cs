using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

/// <summary>A member recognizes a peer's refusal by its code, never by its text.</summary>
public sealed class PeerAnswerTests
{
    [Fact]
    public void Refusal_WithoutACode_SaysNothingOfThisMember() =>
        PeerAnswer.Of(new GrpcException(PeerAnswer.Removed.Status)).Refusal.Should().Be(PeerRefusal.Other);

    [Theory]
    [InlineData("7", PeerRefusal.LeftBehind)]
    [InlineData("99", PeerRefusal.Other)]
    [InlineData("0", PeerRefusal.Other)]
    [InlineData("x", PeerRefusal.Other)]
    public void Refusal_WithACode_IgnoresTheText(string code, PeerRefusal expected)
    {
        var headers = new Metadata { { "kv-refusal", code } };
        PeerAnswer.Of(new GrpcException(PeerAnswer.Removed.Status, headers)).Refusal.Should().Be(expected);
    }

    [Fact]
    public async Task Refusal_OfAStreamOrAProbe_ArrivesWithItsCodeAndIntroduction()
    {
        var gate = new RefusingGate();
        await using var a = await Member.StartAsync(1, new PeerEvents(), options => options with { Gate = gate });
        await using var b = await Member.StartAsync(2, new PeerEvents(), options => options with { Gate = gate });
        a.Network.SetPeer(b.Id, b.Urls);
        b.Start();
        a.Start();
        (await gate.Heard.Task.WaitAsync(TimeSpan.FromMinutes(1))).Should().Be(RefusingGate.Refusal);

        using var channel = PeerNetwork.OpenConnection(b.Urls, a.Network.Options);
        var call = new Grpc.Client.CallOptions { Headers = PeerHandshake.Ours(a.Network.Options, b.Id).ToMetadata() };
        var probe = async () => await channel.UnaryAsync(PeerMethods.Probe.Path, ReadOnlyMemory<byte>.Empty, call);
        PeerAnswer.Of((await probe.Should().ThrowAsync<GrpcException>()).Which).Should().Be(RefusingGate.Refusal);
    }

    private sealed class RefusingGate : IPeerGate
    {
        public static readonly PeerAnswer Refusal = PeerAnswer.Refuse(PeerRefusal.LeftBehind, "in other words") with
        {
            Introduction = "of the refusing member",
        };

        public TaskCompletionSource<PeerAnswer> Heard { get; } = new();

        public string BriefIntroduction => "brief";

        public string Introduce() => "full";

        public PeerAnswer Check(MemberId from, string? introduction) => Refusal;

        public ValueTask<PeerAnswer> AdmitAsync(
            MemberId from,
            string? introduction,
            CancellationToken cancellationToken
        ) => ValueTask.FromResult(Refusal);

        public void OnAnswer(MemberId peer, PeerAnswer answer) => Heard.TrySetResult(answer);
    }
}
