using KvStore.Grpc.Server;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

public sealed class PeerRefusalLogTests
{
    [Fact]
    public void Refusal_Repeated_IsLoggedOnceInAWhile_AndHidesNoOther()
    {
        var lines = new RecordingLogger();
        var time = new FakeTimeProvider();
        var log = new PeerRefusalLog(lines, time);
        var wrongMember = PeerAnswer.Refuse(PeerRefusal.OtherMember, "member ID mismatch: sent to 3, this is 2");
        for (var i = 0; i < 100; i++)
            log.OnRefused(null, new MemberId(1), wrongMember);
        lines.Lines.Should().HaveCount(2);

        log.OnRefused(null, new MemberId(1), PeerAnswer.Refuse(PeerRefusal.OtherHistory, "history mismatch"));
        lines.Lines.Skip(2).Should().ContainSingle().Which["error"].Should().Be("history mismatch");
        time.Advance(LogThrottle.Interval);
        log.OnRefused(null, new MemberId(1), wrongMember);
        lines.Lines.ElementAt(3)["rejected"].Should().Be(101L);
    }

    [Fact]
    public void Refusal_OfADirectory_AdvisesAStartBeforeARecovery()
    {
        var lines = new RecordingLogger();
        var member = new MemberId(1);
        var refusal = PeerAnswer.Refuse(PeerRefusal.WrongDirectory, RefusalTexts.DirectoryIsOld(member));

        new PeerRefusalLog(lines, new FakeTimeProvider()).OnRefused(null, member, refusal);

        var logged = (string?)lines.Lines.Single()["error"];
        logged.Should().Match("*older copy*keep the old one*first start those that are down*member recover*");
    }
}
