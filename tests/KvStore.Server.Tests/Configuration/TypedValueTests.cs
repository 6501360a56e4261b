using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests values as people type them, and as launchers such as Docker pass them on.</summary>
public sealed class TypedValueTests
{
    [Theory]
    [InlineData("--log-level=INFO")]
    [InlineData("--log-format=JSON")]
    [InlineData("--metrics=Basic")]
    [InlineData("--logger=Zap")]
    [InlineData("--auto-compaction-mode=Periodic")]
    [InlineData("--initial-cluster-state=New")]
    [InlineData("--tls-min-version=tls1.2")]
    [InlineData("--listen-client-urls=HTTP://LOCALHOST:2379", "--advertise-client-urls=HTTP://LOCALHOST:2379")]
    public void Word_InAnyLetterCase_IsKnown(params string[] arguments)
    {
        var options = Read(arguments);
        var clean = Read([]);
        (
            options.LogLevel,
            options.LogsForPeople,
            options.MeasuresCalls,
            options.JoinsExistingCluster,
            options.TlsMinVersion
        )
            .Should()
            .Be(
                (
                    clean.LogLevel,
                    clean.LogsForPeople,
                    clean.MeasuresCalls,
                    clean.JoinsExistingCluster,
                    clean.TlsMinVersion
                )
            );
        (
            options.ListenClient.Should().ContainSingle().Which is var listen
                ? (listen.Scheme, listen.Host, listen.Port)
                : default
        )
            .Should()
            .Be(("http", "localhost", 2379));
    }

    [Fact]
    public void CipherSuite_InSmallLetters_IsKnown() =>
        Read(["--cipher-suites=tls_ecdhe_rsa_with_aes_128_gcm_sha256"])
            .CipherSuites.Should()
            .Equal(Read(["--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"]).CipherSuites);

    /// <summary>Two schemes may share a port, and each URL with port 0 gets its own port.</summary>
    [Theory]
    [InlineData("http://127.0.0.1:7,http://127.0.0.1:7", 1)]
    [InlineData("http://127.0.0.1:7,HTTP://127.0.0.1:7/", 1)]
    [InlineData("unix:/tmp/a,unix:/tmp/a", 1)]
    [InlineData("http://127.0.0.1:7,http://127.0.0.1:8", 2)]
    [InlineData("http://127.0.0.1:0,http://127.0.0.1:0", 2)]
    public void ListenUrl_ThatStandsTwice_CountsOnce(string urls, int count) =>
        Read(["--listen-client-urls=" + urls, "--advertise-client-urls=http://127.0.0.1:7"])
            .ListenClient.Should()
            .HaveCount(count);

    [Theory]
    [InlineData("\"m1\"")]
    [InlineData("'m1'")]
    [InlineData("m1\r")]
    [InlineData("\"m1\"\r")]
    public void Variable_WithWhatDockerLeavesInIt_IsClean(string value) =>
        Read([], ("ETCD_NAME", value)).Name.Should().Be("m1");

    [Fact]
    public void Variable_OfNothingButQuotationMarks_IsNotSet() =>
        Read([], ("ETCD_NAME", "\"\"")).Name.Should().Be("default");

    /// <summary>
    /// An earlier start may have taken the quotation marks in an environment variable literally, and created a data
    /// directory with them in its name. The member must keep using that directory.
    /// </summary>
    [Fact]
    public void Variable_ThatNamesADirectoryWithQuotes_IsThatDirectory() =>
        AssertIsThatDirectory($"\"kvstore-test-{Guid.NewGuid()}\"");

    [Fact]
    public void Variable_ThatNamesADirectoryWithACarriageReturn_IsThatDirectory() =>
        AssertIsThatDirectory($"kvstore-test-{Guid.NewGuid()}\r");

    /// <summary>
    /// An earlier release created the data directory with U+FFFD in place of bytes that were not UTF-8.
    /// </summary>
    [Fact]
    public void Variable_ThatNamesADirectoryWithLostBytes_IsThatDirectory() =>
        AssertIsThatDirectory($"kvstore-test-{Guid.NewGuid()}\uFFFD");

    /// <summary>.NET decodes a Latin-1 "Müller" in arguments and variables as "M\uFFFDller".</summary>
    [Theory]
    [InlineData("data-dir", "ETCD_DATA_DIR")]
    [InlineData("wal-dir", "ETCD_WAL_DIR")]
    [InlineData("name", "ETCD_NAME")]
    public void Directory_WithBytesThatAreNotUtf8_IsRefused(string flag, string variable)
    {
        const string Reason = "it has a character that is not UTF-8; write it in UTF-8";
        Invoking(() => Read([$"--{flag}=M\uFFFDller"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .WithMessage($"* for flag -{flag}: {Reason}");
        Invoking(() => Read([], (variable, "M\uFFFDller")))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .WithMessage($"* for {variable}: {Reason}");
    }

    [Theory]
    [InlineData("--log-level=")]
    [InlineData("--log-format=")]
    [InlineData("--metrics=")]
    [InlineData("--auto-compaction-mode=")]
    [InlineData("--auto-compaction-retention=")]
    [InlineData("--auto-compaction-retention=", "--auto-compaction-mode=revision")]
    public void Word_ThatIsEmpty_IsTheDefault(params string[] arguments)
    {
        var options = Read(arguments);
        var clean = Read([]);
        (options.LogLevel, options.LogsForPeople, options.MeasuresCalls, options.Maintenance)
            .Should()
            .Be((clean.LogLevel, clean.LogsForPeople, clean.MeasuresCalls, clean.Maintenance));
    }

    [Theory]
    [InlineData("0x10000000")]
    [InlineData("0o2000000000")]
    [InlineData("268_435_456")]
    [InlineData("2.68435456e+08")]
    [InlineData("0268435456")]
    public void Number_AsGoOrATemplateWritesIt_IsRead(string number)
    {
        Read(["--quota-backend-bytes=" + number]).QuotaBytes.Should().Be(268_435_456);
        Read([], ("ETCD_SNAPSHOT_CATCHUP_ENTRIES", number)).SnapshotCatchUpEntries.Should().Be(268_435_456);
    }

    [Fact]
    public void DataDirectory_ThatIsEmpty_IsTheDefault() =>
        Read(["--name=m1", "--data-dir="]).DataDirectory.Should().Be("m1.etcd");

    private static void AssertIsThatDirectory(string quoted)
    {
        var made = Directory.CreateDirectory(quoted);
        try
        {
            Read([], ("ETCD_DATA_DIR", quoted)).DataDirectory.Should().Be(quoted);
        }
        finally
        {
            made.Delete();
        }
    }

    [Fact]
    public void V2Deprecation_ThatEtcdNoLongerKnows_IsRefused()
    {
        var refusal = Invoking(() => Read(["--v2-deprecation=not-yet"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        (refusal.Message, refusal.ExitCode)
            .Should()
            .Be(("invalid value \"not-yet\" for flag -v2-deprecation: invalid value", 2));
        Read(["--v2-deprecation=gone"])
            .Warnings.Should()
            .Contain("--v2-deprecation has no effect: KvStore has no v2 store");
    }

    /// <summary>
    /// People write a thousand years for "never", and a nanosecond for "at once". Each such duration must work, or be
    /// refused before anything starts.
    /// </summary>
    [Theory]
    [InlineData("2562047h47m16.854775807s")]
    [InlineData("1000000h")]
    [InlineData("1200h")]
    [InlineData("1h")]
    [InlineData("1ns")]
    public void Duration_OfAnyLength_IsWhatTimersCanWaitFor(string value)
    {
        foreach (var flag in ServerOptions.Flags.All.OfType<ServerFlag<TimeSpan>>())
            Settings
                .Join(ServerCommandLine.Read([$"--{flag.Name}={value}"]), new Dictionary<string, string>())
                .Get(flag)
                .Should()
                .BeGreaterThanOrEqualTo(TimeSpan.Zero)
                .And.BeLessThanOrEqualTo(LongTimes.TimerMax);
        var options = Read([
            "--feature-gates=CompactHashCheck=true",
            "--corrupt-check-time=" + value,
            "--compact-hash-check-time=" + value,
            "--compaction-sleep-interval=" + value,
            "--watch-progress-notify-interval=" + value,
            "--grpc-keepalive-interval=" + value,
            "--grpc-keepalive-timeout=" + value,
            "--grpc-keepalive-min-time=" + value,
        ]);
        using var check = new PeriodicTimer(options.Maintenance.CheckInterval);
        using var compactions = new PeriodicTimer(options.Maintenance.CompactionCheckInterval);
        (options.CompactionPause ?? TimeSpan.Zero)
            .Should()
            .BeGreaterThanOrEqualTo(TimeSpan.Zero)
            .And.BeLessThanOrEqualTo(LongTimes.TimerMax);
    }

    /// <summary>
    /// --snapshot-catchup-entries has no default. Without the flag, a member limits its retained raft log by bytes, not
    /// by entries.
    /// </summary>
    [Fact]
    public void CatchUpEntries_AreLimitedOnlyByTheFlag()
    {
        Read([]).SnapshotCatchUpEntries.Should().BeNull();
        Read(["--snapshot-catchup-entries=5000"]).SnapshotCatchUpEntries.Should().Be(5000);
    }

    [Theory]
    [InlineData("discovery-dial-timeout")]
    [InlineData("discovery-request-timeout")]
    [InlineData("discovery-keepalive-time")]
    [InlineData("discovery-keepalive-timeout")]
    public void DurationOfDiscovery_BelowZero_IsTheDefault(string flag)
    {
        string[] arguments = ["--discovery-token=t", "--discovery-endpoints=127.0.0.1:1"];
        var options = Read([.. arguments, $"--{flag}=-5s"]);
        options.Discovery.Should().BeEquivalentTo(Read(arguments).Discovery);
        options.Warnings.Should().ContainSingle().Which.Should().StartWith($"--{flag}=-5s is negative; using ");
    }

    [Fact]
    public void Duration_LongerThanGoCounts_IsRefused() =>
        Invoking(() => Read(["--corrupt-check-time=2562048h"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be("invalid value \"2562048h\" for flag -corrupt-check-time: parse error");

    /// <summary>
    /// etcd reads the --initial-* flags only for a new member. They become outdated when an address or name changes.
    /// </summary>
    [Theory]
    [InlineData("default=http://127.0.0.1:9")]
    [InlineData("a=http://localhost:2380")]
    [InlineData("default")]
    public void InitialCluster_OfAMemberThatHasItsLog_IsNotChecked(string cluster)
    {
        using var folder = new TestFolder();
        string[] arguments = ["--data-dir", folder.Path, "--initial-cluster", cluster];
        var refusal = Invoking(() => Read(arguments)).Should().ThrowExactly<ConfigurationException>().Which;
        Directory.CreateDirectory(folder.Combine("member/wal"));
        File.WriteAllText(folder.Combine("member/wal/0000000000000000-0000000000000000.wal"), "");
        var options = Read(arguments);
        options.InitialCluster.Should().BeEmpty();
        options.Warnings.Should().Equal(refusal.Message + " (ignored, because the member already has its data)");
    }

    private static ServerOptions Read(string[] arguments, params (string Name, string Value)[] environment) =>
        ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read(arguments),
                environment.ToDictionary(pair => pair.Name, pair => pair.Value, StringComparer.Ordinal)
            )
        );
}
