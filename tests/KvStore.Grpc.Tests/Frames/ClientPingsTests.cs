using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>Tests the enforcement of the minimum time between a client's pings, on a fake clock.</summary>
public sealed class ClientPingsTests
{
    private static readonly FrameHead _ping = new(8, FrameHead.Ping, 0, 0);
    private static readonly FrameHead _pong = new(8, FrameHead.Ping, 1, 0);

    private readonly FakeTimeProvider _time = new();
    private readonly ClientPings _pings;

    public ClientPingsTests() => _pings = new ClientPings(TimeSpan.FromSeconds(5), _time);

    [Fact]
    public void WithACall_FourthPingTooSoon_IsOneTooMany()
    {
        Open(1);
        Ping(4, TimeSpan.FromSeconds(4.9)).Should().Equal(true, true, true, false);
    }

    [Fact]
    public void WithACall_PingsAtTheirTime_GoOnForEver()
    {
        Open(1);
        Ping(1000, TimeSpan.FromSeconds(5)).Should().NotContain(false);
    }

    [Fact]
    public void WithoutACall_OnlyTwoHoursApartAreAllowed()
    {
        Ping(4, TimeSpan.FromMinutes(119)).Should().Equal(true, true, true, false);
        var patient = new ClientPings(TimeSpan.FromSeconds(5), _time);
        for (var i = 0; i < 20; i++)
        {
            patient.OnRead(_ping).Should().BeTrue();
            _time.Advance(TimeSpan.FromHours(2));
        }
    }

    [Fact]
    public void Call_ThatHasEnded_DoesNotCountAsOpen()
    {
        Open(1);
        _pings.OnWritten(new FrameHead(0, FrameHead.Headers, 0x5, 1));
        // A ping that comes too early counts as a strike. A response resets the strikes, and the first ping after it is
        // always allowed.
        Ping(4, TimeSpan.FromSeconds(6)).Should().Equal(true, true, true, false);
    }

    [Fact]
    public void AnswersInBetween_ForgiveAll()
    {
        // .NET's and Go's clients ping after each batch of received data, to measure the round-trip time.
        Open(1);
        for (var i = 0; i < 1000; i++)
        {
            _pings.OnWritten(new FrameHead(100, FrameHead.Data, 0, 1));
            Ping(3, TimeSpan.Zero).Should().NotContain(false);
        }
    }

    [Fact]
    public void PongsSettingsAndWindows_AreNeitherPingsNorAnswers()
    {
        Open(1);
        for (var i = 0; i < 1000; i++)
            _pings.OnRead(_pong).Should().BeTrue();
        foreach (var type in new byte[] { 3, 4, FrameHead.Ping, 8 })
            _pings.OnWritten(new FrameHead(0, type, 1, 1));
        Ping(4, TimeSpan.Zero).Should().Equal(true, true, true, false);
    }

    private void Open(int stream) => _pings.OnRead(new FrameHead(10, FrameHead.Headers, 0x4, stream)).Should().BeTrue();

    private List<bool> Ping(int times, TimeSpan apart)
    {
        var allowed = new List<bool>();
        for (var i = 0; i < times; i++)
        {
            allowed.Add(_pings.OnRead(_ping));
            _time.Advance(apart);
        }

        return allowed;
    }
}
