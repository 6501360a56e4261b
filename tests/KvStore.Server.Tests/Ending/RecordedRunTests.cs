namespace KvStore.Server.Tests;

public sealed class RecordedRunTests
{
    private static readonly RecordedRun _run = new("0.2.7", "2027-01-03T14:56:17Z", "boot-1", UnexpectedEndsBefore: 2);

    [Theory]
    [InlineData("   \n", "boot-1", "Killed")]
    [InlineData("   \n", "boot-2", "Rebooted")]
    [InlineData("stopped\n   \n", "boot-2", "Stopped")]
    [InlineData("failed: the storage failed\n   \n", "boot-2", "Failed")]
    [InlineData("fatal signal SIGBUS on thread \"log\"\nkvstore[0x1]\n  \n", "boot-1", "Crashed")]
    [InlineData("\0\0\0\0", "boot-1", "Unknown")]
    public void End_FollowsFromTheLastWordsAndTheBoot(string lastWords, string boot, string end) =>
        RecordedRun.Parse(_run.Heading() + lastWords)!.EndSeenFrom(boot).ToString().Should().Be(end);

    [Fact]
    public void Heading_CutAnywhere_IsNoRecord()
    {
        var heading = _run.Heading();
        RecordedRun.Parse(heading).Should().Be(_run);
        for (var length = 0; length < heading.Length; length++)
            RecordedRun.Parse(heading[..length]).Should().BeNull();
    }
}
