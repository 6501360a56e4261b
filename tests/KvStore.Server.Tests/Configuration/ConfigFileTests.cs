using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the keys and values of etcd's configuration file, and that flags and variables are ignored if a file is given.
/// </summary>
public sealed class ConfigFileTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Keys_OfEveryForm_AreRead()
    {
        var file = Write(
            """
            # as in etcd's sample
            name: 'm1'
            data-dir: /var/lib/m1
            wal-dir:
            heartbeat-interval: 200
            election-timeout: 2000
            quota-backend-bytes: -1
            listen-peer-urls: http://127.0.0.1:1, http://127.0.0.1:2
            initial-advertise-peer-urls: http://127.0.0.1:1,http://127.0.0.1:2
            pre-vote: off
            strict-reconfig-check: false
            watch-progress-notify-interval: 5000000000
            experimental-max-learners: 3
            feature-gates: InitialCorruptCheck=true,AllBeta=false
            log-outputs: [stderr, /tmp/a.log]
            listen-client-urls: https://127.0.0.1:3
            client-transport-security:
              auto-tls: true
              trusted-ca-file: ca.crt
              allowed-hostname: [a, b]
            peer-transport-security:
              allowed-cn:
                - c
                - d
              skip-client-san-verification: true
            """
        );
        var options = Read(["--config-file", file]);
        options.Name.Should().Be("m1");
        options.DataDirectory.Should().Be("/var/lib/m1");
        options.WalDirectory.Should().BeNull();
        options.HeartbeatInterval.Should().Be(TimeSpan.FromMilliseconds(200));
        options.ElectionTimeout.Should().Be(TimeSpan.FromSeconds(2));
        options.QuotaBytes.Should().Be(-1);
        options.ListenPeer.Select(endpoint => endpoint.Url).Should().Equal("http://127.0.0.1:1", "http://127.0.0.1:2");
        options.PreVote.Should().BeFalse();
        options.StrictReconfigurationCheck.Should().BeFalse();
        options.WatchProgressInterval.Should().Be(TimeSpan.FromSeconds(5));
        options.LearnersMax.Should().Be(3);
        options.Gates.IsEnabled("InitialCorruptCheck").Should().BeTrue();
        options.Gates.IsEnabled("TxnModeWriteWithSharedBuffer").Should().BeFalse();
        options.LogOutputs.Should().Equal("stderr", "/tmp/a.log");
        options.ClientTls.TrustedAuthorities.Should().Be(Path.Combine(_folder.Path, "ca.crt"));
        options.ClientTls.AllowedHostNames.Should().Equal("a", "b");
        options.PeerTls.AllowedCommonNames.Should().Equal("c", "d");
        options.PeerTls.VerifiesRemoteAddress.Should().BeFalse();
        options.Warnings.Should().Contain("--experimental-max-learners is deprecated: use --max-learners");
    }

    [Fact]
    public void Json_IsYaml() =>
        Read(["--config-file", Write("""{"name": "j", "max-txn-ops": 7}""")]).Name.Should().Be("j");

    [Theory]
    [InlineData("")]
    [InlineData("# nothing\n")]
    [InlineData("null")]
    public void EmptyFile_GivesTheDefaults(string content) =>
        Read(["--config-file", Write(content)]).Name.Should().Be("default");

    [Fact]
    public void FlagsAndVariables_BesideAFile_AreIgnored()
    {
        var options = Read(
            ["--name=flag", "--heartbeat-interval=7", "--config-file", Write("name: file")],
            ("ETCD_ELECTION_TIMEOUT", "7"),
            ("ETCD_NO_SUCH", "1")
        );
        options.Name.Should().Be("file");
        options.HeartbeatInterval.Should().Be(TimeSpan.FromMilliseconds(100));
        options.ElectionTimeout.Should().Be(TimeSpan.FromSeconds(1));
        options.Warnings.Should().BeEmpty();
    }

    [Fact]
    public void Variable_NamesTheFile() => Read([], ("ETCD_CONFIG_FILE", Write("name: file"))).Name.Should().Be("file");

    [Fact]
    public void ListenWithoutAdvertise_IsFineInAFile() =>
        Read(["--config-file", Write("listen-client-urls: http://127.0.0.1:1")])
            .AdvertiseClient.Should()
            .Equal("http://localhost:2379");

    [Fact]
    public void CertificateWithoutKey_IsFineInAFileWhoseListenersSpeakClearText()
    {
        const string certificate = "client-transport-security:\n  cert-file: none.crt\n";
        Read(["--config-file", Write("listen-client-urls: http://127.0.0.1:1\n" + certificate)])
            .ClientTls.HasCertificate.Should()
            .BeFalse();
        var refused = Invoking(() =>
                Read(["--config-file", Write("listen-client-urls: https://127.0.0.1:1\n" + certificate)])
            )
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        refused.Message.Should().EndWith(": line 3: --cert-file and --key-file must both be present or both absent");
    }

    [Fact]
    public void UnknownKey_IsIgnoredWithAWarning()
    {
        var options = Read(["--config-file", Write("no-such: 1\nclient-transport-security: {nor-this: 1}\n")]);
        options
            .Warnings.Select(warning => warning.Split(' ')[4])
            .Should()
            .Equal("no-such", "client-transport-security.nor-this");
        options.ClientTls.HasCertificate.Should().BeFalse();
    }

    [Theory]
    [InlineData("socket-reuse-address: true")]
    [InlineData("reuse-address: true")]
    [InlineData("ETCD_ENABLE_PPROF: true")]
    [InlineData("socket-options: {max-wals: 3}")]
    [InlineData("client-cert-file: a.crt")]
    [InlineData("max-wals: many")]
    [InlineData("socket-reuse-port: false")]
    [InlineData("cert-file:")]
    [InlineData("client_transport_security: {}")]
    [InlineData("trusted-ca-file: ''")]
    [InlineData("force_new_cluster: no")]
    [InlineData("socket-reuse-port: yes\nsocket-options: {reuse-port: true}")]
    public void Key_ThatCanChangeNothing_GetsOnlyAWarning(string content) =>
        Read(["--config-file", Write(content)])
            .Warnings.Should()
            .ContainSingle()
            .Which.Should()
            .StartWith("line 1 of the configuration file: ");

    [Theory]
    [InlineData("socket-reuse-port: true")]
    [InlineData("socket-reuse-port: false\nsocket-options: {reuse-port: true}")]
    [InlineData("client-cert-auth: maybe")]
    [InlineData("peer-client-cert-file: a.crt")]
    [InlineData("force_new_cluster: yes")]
    [InlineData("client_transport_security: {auto-tls: true}")]
    public void StrayKey_ThatWouldChangeASetting_StopsTheStart(string content) =>
        Invoking(() => Read(["--config-file", Write(content)]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .WithMessage("*: line 1: *");

    [Fact]
    public void Duration_WithoutAUnit_GetsAWarning_UnlessEtcdHasTheKey()
    {
        var table = Path.Combine(Checkout.Root, "tests/KvStore.Architecture.Tests/Compatibility/Tables/flags.txt");
        var ofEtcd = File.ReadLines(table).Select(static row => row.Split(" | ")[0]).ToList();
        var durations = ServerOptions
            .Flags.All.Where(static flag => flag is ServerFlag<TimeSpan> { FileKey: not "" })
            .ToList();
        bool Warns(ServerFlag flag, string value) =>
            ConfigFile
                .Read(Write($"{flag.FileKey}: {value}"))
                .Warnings.Any(static warning => warning.Contains("means nanoseconds", StringComparison.Ordinal));

        durations
            .Where(flag => Warns(flag, "86400"))
            .Should()
            .Contain(ServerOptions.ScrubIntervalFlag)
            .And.Equal(durations.Where(flag => !ofEtcd.Contains(flag.Name)));
        durations.Where(flag => Warns(flag, "0") || Warns(flag, "86400s")).Should().BeEmpty();
        Read(["--config-file", Write("scrub-interval: 3600000000000")])
            .ScrubInterval.Should()
            .Be(TimeSpan.FromHours(1));
    }

    [Theory]
    [InlineData("heartbeat-interval: x", "heartbeat-interval: expected a whole number that is not negative, not \"x\"")]
    [InlineData(
        "heartbeat-interval: -1",
        "heartbeat-interval: expected a whole number that is not negative, not \"-1\""
    )]
    [InlineData("pre-vote: 2", "pre-vote: expected true or false, not \"2\"")]
    [InlineData(
        "watch-progress-notify-interval: 5 s",
        "watch-progress-notify-interval: expected a duration in nanoseconds or with a unit, such as 5s, not \"5 s\""
    )]
    [InlineData("data-dir: [a]", "data-dir: expected one value")]
    [InlineData("log-outputs: {a: b}", "log-outputs: expected one value")]
    [InlineData(
        "peer-transport-security: x",
        "peer-transport-security: expected keys and values in indented lines below it"
    )]
    [InlineData("initial-cluster-state: maybe", "unexpected clusterState \"maybe\"")]
    [InlineData("feature-gates: No=true", "invalid value \"No=true\" for feature-gates: unrecognized feature gate: No")]
    [InlineData(
        "election-timeout: 200",
        "--election-timeout[200ms] should be at least as 5 times as --heartbeat-interval[100ms]"
    )]
    [InlineData("auto-compaction-mode: x", "unknown auto-compaction-mode \"x\"")]
    [InlineData(
        "auto-compaction-retention: soon",
        "error parsing CompactionRetention: \"soon\" is not valid with --auto-compaction-mode=periodic"
    )]
    [InlineData("tls-max-version: TLS1.0", "unexpected TLS version \"TLS1.0\" (must be one of: TLS1.2, TLS1.3)")]
    [InlineData("logger: x", "unknown logger option \"x\"")]
    [InlineData("cipher-suites: [x]", "unexpected TLS cipher suite \"x\"")]
    [InlineData(
        "initial-cluster: a=http://localhost:2380",
        "couldn't find local name \"default\" in the initial cluster configuration"
    )]
    public void WrongValue_EndsWithOneLineThatNamesItsPlace(string content, string message)
    {
        var file = Write("# settings\n" + content);
        var exception = Invoking(() => Read(["--config-file", file]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        exception.Message.Should().Be($"--config-file: {file}: line 2: {message}");
        exception.ExitCode.Should().Be(1);
    }

    [Theory]
    [InlineData("a: [")]
    [InlineData("name: [a\nfoo: : x")]
    [InlineData("- name")]
    [InlineData("name")]
    [InlineData("name: *a")]
    [InlineData("name: \0")]
    public void NoYaml_EndsWithOneLineThatNamesTheFile(string content)
    {
        var file = Write(content);
        var exception = Invoking(() => Read(["--config-file", file]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        exception.Message.Should().StartWith($"--config-file: {file}: line ");
        exception.Message.Should().NotContain("\n");
    }

    /// <summary>etcd also starts with a file that has a duplicate key.</summary>
    [Fact]
    public void KeyThatStandsTwice_CountsWithItsLastValueAndAWarning()
    {
        var options = Read(["--config-file", Write("name: a\nname: b\n")]);
        options.Name.Should().Be("b");
        options.Warnings.Should().Equal("the configuration file's key name is in lines 1 and 2; using the last one");
    }

    [Fact]
    public void NoFile_EndsWithEtcdsLine() =>
        Invoking(() => Read(["--config-file=/no/such"]))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be("open /no/such: no such file or directory");

    private string Write(string content)
    {
        File.WriteAllText(_folder.Combine("ca.crt"), "");
        var path = _folder.Combine("etcd.yaml");
        File.WriteAllText(path, content.Replace("ca.crt", _folder.Combine("ca.crt"), StringComparison.Ordinal));
        return path;
    }

    private static ServerOptions Read(string[] arguments, params (string Name, string Value)[] environment) =>
        ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read(arguments),
                environment.ToDictionary(pair => pair.Name, pair => pair.Value, StringComparer.Ordinal)
            )
        );
}
