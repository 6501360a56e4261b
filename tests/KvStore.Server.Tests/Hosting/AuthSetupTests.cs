using KvStore.Api;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

public sealed class AuthSetupTests
{
    private readonly FakeTimeProvider _clock = new();
    private readonly Lines _lines = new();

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
        public int Evictions { get; private set; }

        public void Emit(LogEvent logEvent)
        {
            if (logEvent.MessageTemplate.Text.StartsWith("too many simple tokens", StringComparison.Ordinal))
                Evictions++;
        }
    }
}
