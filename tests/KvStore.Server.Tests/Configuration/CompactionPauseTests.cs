namespace KvStore.Server.Tests;

public sealed class CompactionPauseTests
{
    [Theory]
    [InlineData("0s", null)]
    [InlineData("1h", 3600L)]
    public void Pause_MayBeAsLongAsAskedFor(string text, long? seconds)
    {
        var options = ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read(["--compaction-sleep-interval", text]),
                new Dictionary<string, string>()
            )
        );
        ((long?)options.CompactionPause?.TotalSeconds).Should().Be(seconds);
    }
}
