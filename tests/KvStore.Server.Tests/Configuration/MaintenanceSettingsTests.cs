namespace KvStore.Server.Tests;

public sealed class MaintenanceSettingsTests
{
    [Theory]
    [InlineData("periodic", "0", 0, 0)]
    [InlineData("periodic", "1", 3600, 0)]
    [InlineData("periodic", "24", 86400, 0)]
    [InlineData("periodic", "999999", 3_599_996_400, 0)]
    [InlineData("periodic", "30m", 1800, 0)]
    [InlineData("periodic", "1h30m", 5400, 0)]
    [InlineData("revision", "1000", 0, 1000)]
    [InlineData("revision", "0", 0, 0)]
    [InlineData("revision", "5m", 0, 300_000_000_000)]
    [InlineData("periodic", "+2", 7200, 0)]
    public void Retention_IsReadAsByEtcd(string mode, string retention, long seconds, long revisions)
    {
        var settings = Read($"--auto-compaction-mode={mode}", $"--auto-compaction-retention={retention}");
        (settings.RetainedTime, settings.RetainedRevisions).Should().Be((TimeSpan.FromSeconds(seconds), revisions));
    }

    /// <summary>A negative retention made etcd compact in an endless loop (TOB-011 of etcd's security audit).</summary>
    [Theory]
    [InlineData("periodic", "-1")]
    [InlineData("periodic", "-1h")]
    [InlineData("periodic", "1ms")]
    [InlineData("periodic", "soon")]
    [InlineData("periodic", "99999999999999")]
    [InlineData("revision", "-5")]
    [InlineData("revision", "-10m")]
    public void Retention_ThatIsInvalid_IsRefused(string mode, string retention)
    {
        var refused = Invoking(() => Read($"--auto-compaction-mode={mode}", $"--auto-compaction-retention={retention}"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        refused.Message.Should().StartWith("error parsing CompactionRetention: ");
    }

    [Fact]
    public void Mode_Unknown_IsRefused() =>
        Invoking(() => Read("--auto-compaction-mode=x"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be("unknown auto-compaction-mode \"x\"");

    [Fact]
    public void Checks_FollowFlagsAndGates()
    {
        var off = Read();
        (off.ChecksAtStart, off.CheckInterval, off.CompactionCheckInterval)
            .Should()
            .Be((false, TimeSpan.Zero, TimeSpan.Zero));
        var on = Read("--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true", "--corrupt-check-time=4h");
        (on.ChecksAtStart, on.CheckInterval, on.CompactionCheckInterval)
            .Should()
            .Be((true, TimeSpan.FromHours(4), TimeSpan.FromMinutes(1)));
        Invoking(() => Read("--compact-hash-check-time=0s")).Should().ThrowExactly<ConfigurationException>();
        Invoking(() => Read("--corrupt-check-time=-1s")).Should().ThrowExactly<ConfigurationException>();
    }

    private static MaintenanceSettings Read(params string[] arguments) =>
        MaintenanceSettings.Read(Settings.Join(ServerCommandLine.Read(arguments), new Dictionary<string, string>()));
}
