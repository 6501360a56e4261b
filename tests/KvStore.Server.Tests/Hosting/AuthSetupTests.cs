using KvStore.Api;
using KvStore.Grpc.Server;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

public sealed class AuthSetupTests
{
    private readonly FakeTimeProvider _clock = new();
    private readonly Lines _lines = new();

    /// <summary>Anybody can guess passwords, so failed logins must show in the log without flooding it.</summary>
    [Fact]
    public void RefusedLogIns_AreLoggedAtALimitedRate()
    {
        var options = ServerOptionsReader.Read(
            Settings.Join(ServerCommandLine.Read([]), new Dictionary<string, string>())
        );
        using var auth = new AuthSetup(options, new LoggerConfiguration().WriteTo.Sink(_lines).CreateLogger(), _clock);
        for (var i = 0; i < 1000; i++)
            auth.Security.OnRefused!("guest", AuthRefusalReason.UnknownUser);
        _clock.Advance(LogThrottle.Interval);
        auth.Security.OnRefused!("root", AuthRefusalReason.WrongPassword);
        _lines.Written.Should().Equal("\"guest\" \"UnknownUser\" 1", "\"root\" \"WrongPassword\" 1001");
    }

    [Theory]
    [InlineData(128, 1)]
    [InlineData(1024, 0)]
    public void SimpleTokens_AreEvictedOnlyBeyondTheBudget_AndThatIsLogged(long mebibytes, int evictions)
    {
        var settings = Settings.Join(ServerCommandLine.Read([]), new Dictionary<string, string>());
        var memory = new MemoryBudget { Bytes = mebibytes << 20, IsLimited = true };
        var options = ServerOptionsReader.Read(settings) with { Memory = memory };
        using var auth = new AuthSetup(options, new LoggerConfiguration().WriteTo.Sink(_lines).CreateLogger(), _clock);

        for (var i = 0; i <= SimpleTokens.CountMaxDefault; i++)
            auth.Assignments.Assign("user", $"token.{i}");

        var areAllKept = ((SimpleTokens)auth.Assignments).Count > SimpleTokens.CountMaxDefault;
        areAllKept.Should().Be(evictions == 0);
        _lines.Evictions.Should().Be(evictions);
    }

    private sealed class Lines : ILogEventSink
    {
        public List<string> Written { get; } = [];

        public int Evictions { get; private set; }

        public void Emit(LogEvent logEvent)
        {
            if (logEvent.MessageTemplate.Text.StartsWith("too many simple tokens", StringComparison.Ordinal))
                Evictions++;
            if (logEvent.MessageTemplate.Text == "invalid authentication was requested")
                Written.Add(
                    $"{logEvent.Properties["user"]} {logEvent.Properties["reason"]} {logEvent.Properties["refused"]}"
                );
        }
    }
}
