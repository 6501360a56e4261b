using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

/// <summary>
/// A member recognizes a peer's refusal by its code. It compares the text only if an older release sent the refusal.
/// </summary>
public sealed class PeerAnswerTests
{
    // Older releases send these refusal texts, and recognize a refusal by its exact text.
    private const string Rejoin =
        "remove the member from the cluster and add it again with an empty data directory. If the other members have no majority, "
        + "stop all, and run \"kvctl member recover\" for the one with the newest data (--dry-run shows what each has), or restore a backup";

    private const string IsNew =
        "member a has already been bootstrapped with another data directory: put that one back (is its disk mounted?), or "
        + Rejoin;

    private const string IsOld =
        "the data directory of member a is an older copy that lacks acknowledged entries: put the newest one back, or "
        + Rejoin;

    private const string Removed = "the member has been permanently removed from the cluster";

    [Fact]
    public void Texts_ThatOlderReleasesCompare_Stay()
    {
        var member = new MemberId(0xa);
        (RefusalTexts.DirectoryIsNew(member), RefusalTexts.DirectoryIsOld(member)).Should().Be((IsNew, IsOld));
        PeerAnswer.Removed.Status.Should().Be(new GrpcStatus(StatusCode.PermissionDenied, Removed));
    }

    [Theory]
    [InlineData(StatusCode.PermissionDenied, Removed, PeerRefusal.RemovedOrLeftBehind)]
    [InlineData(StatusCode.FailedPrecondition, "cluster ID mismatch: remote 1, local 2", PeerRefusal.OtherCluster)]
    [InlineData(StatusCode.FailedPrecondition, "member ID mismatch: sent to 3, this is 2", PeerRefusal.OtherMember)]
    [InlineData(StatusCode.FailedPrecondition, "history mismatch: member 1 has", PeerRefusal.OtherHistory)]
    [InlineData(StatusCode.FailedPrecondition, IsNew, PeerRefusal.WrongDirectory)]
    [InlineData(StatusCode.FailedPrecondition, IsOld, PeerRefusal.WrongDirectory)]
    [InlineData(StatusCode.Unavailable, "history mismatch", PeerRefusal.Other)]
    public void Refusal_OfAnOlderRelease_IsReadFromItsText(StatusCode code, string text, PeerRefusal expected) =>
        PeerAnswer.Of(new GrpcException(code, text)).Refusal.Should().Be(expected);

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
