using KvStore.Api;
using KvStore.Grpc.Testing;

namespace KvStore.Server.Tests;

public sealed class AuthSetupTests
{
    private readonly FakeTimeProvider _clock = new();
    private readonly RecordingLogger _logger = new();

    [Theory]
    [InlineData(128, 1)]
    [InlineData(1024, 0)]
    public void SimpleTokens_AreEvictedOnlyBeyondTheBudget_AndThatIsLogged(long mebibytes, int evictions)
    {
        var settings = Settings.Join(ServerCommandLine.Read([]), new Dictionary<string, string>());
        var memory = new MemoryBudget { Bytes = mebibytes << 20, IsLimited = true };
        var options = ServerOptionsReader.Read(settings) with { Memory = memory };
        using var auth = new AuthSetup(options, _logger, _clock);

        for (var i = 0; i <= SimpleTokens.CountMaxDefault; i++)
            auth.Assignments.Assign("user", $"token.{i}");

        var areAllKept = ((SimpleTokens)auth.Assignments).Count > SimpleTokens.CountMaxDefault;
        areAllKept.Should().Be(evictions == 0);
        _logger.With("too many simple tokens").Should().HaveCount(evictions);
    }
}
