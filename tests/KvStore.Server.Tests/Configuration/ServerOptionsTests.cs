using System.Net.Security;

namespace KvStore.Server.Tests;

public sealed class ServerOptionsTests
{
    [Fact]
    public void Nothing_GivesEtcdsDefaults()
    {
        var options = Read([]);
        options.Name.Should().Be("default");
        options.DataDirectory.Should().Be("default.etcd");
        options.HeartbeatInterval.Should().Be(TimeSpan.FromMilliseconds(100));
        options.ElectionTimeout.Should().Be(TimeSpan.FromSeconds(1));
        options.QuotaBytes.Should().Be(2147483648);
        options.RequestBytesMax.Should().Be(1572864);
        options.TxnOperationsMax.Should().Be(128);
        options.SnapshotCount.Should().BeNull();
        options.WatchProgressInterval.Should().Be(TimeSpan.FromMinutes(10));
        options.InitialCluster["default"].Should().Equal("http://localhost:2380");
        options.Warnings.Should().BeEmpty();
    }

    [Fact]
    public void Flag_WinsOverItsVariable()
    {
        var options = Read(["--name=flag"], ("ETCD_NAME", "variable"), ("ETCD_HEARTBEAT_INTERVAL", "50"));
        options.Name.Should().Be("flag");
        options.HeartbeatInterval.Should().Be(TimeSpan.FromMilliseconds(50));
        options.Warnings.Should().Contain("environment variable ETCD_NAME is shadowed by the command-line flag");
    }

    [Theory]
    [InlineData("https://app.example,http://[::1]:8080,*", 0)]
    [InlineData("https://app.example/,app.example,https://*.example", 3)]
    public void Origin_ThatNoPageCanHave_IsAWarning(string origins, int warnings) =>
        Read([$"--cors={origins}"]).Warnings.Should().HaveCount(warnings);

    [Fact]
    public void UnknownVariable_IsAWarning() =>
        Read([], ("ETCD_NO_SUCH", "1")).Warnings.Should().Contain("unrecognized environment variable ETCD_NO_SUCH");

    [Theory]
    [InlineData(
        "--election-timeout[200ms] should be at least as 5 times as --heartbeat-interval[100ms]",
        "--election-timeout=200"
    )]
    [InlineData(
        "--election-timeout[60000ms] is too long, and should be set less than 50000ms",
        "--election-timeout=60000"
    )]
    [InlineData("--heartbeat-interval must be >0 (set to 0ms)", "--heartbeat-interval=0")]
    [InlineData(
        "--advertise-client-urls is required when --listen-client-urls is set explicitly",
        "--listen-client-urls=http://127.0.0.1:1"
    )]
    [InlineData(
        "--listen-peer-urls: expected IP in URL for binding (http://example.com:2380)",
        "--listen-peer-urls=http://example.com:2380"
    )]
    [InlineData(
        "couldn't find local name \"default\" in the initial cluster configuration",
        "--initial-cluster=a=http://127.0.0.1:2380"
    )]
    [InlineData(
        "--initial-cluster has default=http://127.0.0.1:1 but missing from --initial-advertise-peer-urls=http://localhost:2380",
        "--initial-cluster=default=http://127.0.0.1:1"
    )]
    [InlineData(
        "--initial-cluster: duplicate url http://localhost:2380 in cluster config",
        "--initial-cluster=default=http://localhost:2380,b=http://localhost:2380"
    )]
    [InlineData(
        "--client-cert-auth needs --trusted-ca-file, to verify the certificates",
        "--client-cert-auth",
        "--listen-metrics-urls=https://127.0.0.1:1"
    )]
    [InlineData(
        "--cert-file and --key-file must both be present or both absent",
        "--cert-file=a",
        "--listen-metrics-urls=https://127.0.0.1:1"
    )]
    [InlineData("--peer-cert-file and --peer-key-file must both be present or both absent", "--peer-cert-file=a")]
    [InlineData(
        "--listen-metrics-urls: https://127.0.0.1:1 needs a certificate and a key (--cert-file, --key-file)",
        "--listen-metrics-urls=https://127.0.0.1:1"
    )]
    [InlineData("unexpected TLS version \"TLS1.0\" (must be one of: TLS1.2, TLS1.3)", "--tls-min-version=TLS1.0")]
    [InlineData(
        "min version (TLS1.3) is greater than max version (TLS1.2)",
        "--tls-min-version=TLS1.3",
        "--tls-max-version=TLS1.2"
    )]
    [InlineData(
        "--discovery is not supported: etcd 3.6 removed v2 discovery; list the members in --initial-cluster",
        "--discovery=http://localhost/x"
    )]
    [InlineData("unexpected TLS cipher suite \"foo\"", "--cipher-suites=foo")]
    [InlineData(
        "cipher suites cannot be configured when only TLS1.3 is enabled",
        "--tls-min-version=TLS1.3",
        "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    )]
    [InlineData("multi logoutput for \"default\" is not supported yet", "--log-outputs=default,stderr")]
    [InlineData(
        "--log-outputs requires a single file path when --log-rotate-config-json is defined",
        "--enable-log-rotation"
    )]
    [InlineData(
        "--log-outputs requires a single file path when --log-rotate-config-json is defined",
        "--enable-log-rotation",
        "--log-outputs=a,b"
    )]
    [InlineData("--logger=capnslog is removed in v3.5", "--logger=capnslog")]
    [InlineData(
        "selfSignedCertValidity is invalid,it should be greater than 0",
        "--self-signed-cert-validity=0",
        "--peer-auto-tls"
    )]
    [InlineData(
        "--peer-client-cert-auth needs --peer-trusted-ca-file, to verify the certificates",
        "--peer-client-cert-auth",
        "--listen-peer-urls=https://127.0.0.1:1"
    )]
    [InlineData("couldn't find local name \"default\" in the initial cluster configuration", "--initial-cluster=")]
    [InlineData(
        "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery-endpoints\" or \"discovery-srv\"",
        "--initial-cluster=default=http://localhost:2380",
        "--discovery-srv=example.com"
    )]
    [InlineData("both --discovery-token and --discovery-endpoints must be set", "--discovery-token=a")]
    [InlineData(
        "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"",
        "--discovery-fallback=proxy"
    )]
    [InlineData("invalid value \"x\" for flag -discovery-fallback: invalid value", "--discovery-fallback=x")]
    public void WrongSetting_EndsWithOneLine(string message, params string[] arguments)
    {
        var exception = Invoking(() => Read(arguments)).Should().ThrowExactly<ConfigurationException>().Which;
        exception.Message.Should().Be(message);
    }

    [Fact]
    public void WrongVariable_NamesTheVariableAndEndsWithOne()
    {
        var exception = Invoking(() => Read([], ("ETCD_HEARTBEAT_INTERVAL", "x")))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        exception.Message.Should().Be("invalid value \"x\" for ETCD_HEARTBEAT_INTERVAL: parse error");
        exception.ExitCode.Should().Be(1);
    }

    [Fact]
    public void InertFlag_IsAcceptedAndSaysSo() =>
        Read(["--max-wals=9"])
            .Warnings.Should()
            .Contain("--max-wals has no effect: a log file is deleted as soon as the flushed store no longer needs it");

    [Theory]
    [InlineData("http://10.1.2.3:7", "http://localhost:2380", "http://0.0.0.0:7")]
    [InlineData("http://localhost:2380", "http://localhost:2380", "http://127.0.0.1:7")]
    [InlineData("http://localhost:9", "http://localhost:9", "http://0.0.0.0:7")]
    public void ListeningEverywhere_AdvertisesTheHostUnlessToldWhat(
        string expected,
        string advertised,
        string listen
    ) =>
        DefaultHost
            .Replace([advertised], "http://localhost:2380", ServerUrl.Parse("listen-peer-urls", listen), "10.1.2.3")
            .Should()
            .Equal(expected);

    [Fact]
    public void ListeningEverywhere_ReachesTheInitialCluster()
    {
        var options = Read(["--name=a", "--listen-peer-urls=http://0.0.0.0:7"]);
        options.InitialCluster["a"].Should().Equal(options.AdvertisePeer);
        options
            .AdvertisePeer.Should()
            .ContainSingle()
            .Which.Should()
            .Be(DefaultHost.Find(isIpv4Only: false) is { } host ? $"http://{host}:7" : "http://localhost:2380");
    }

    [Fact]
    public void CipherSuites_KeepThoseOfTls13()
    {
        var suites = Read(["--cipher-suites=TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"]).CipherSuites;
        suites[0].Should().Be(TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256);
        suites.Should().Contain(TlsCipherSuite.TLS_AES_128_GCM_SHA256);
        Read([]).CipherSuites.Should().BeEmpty();
    }

    [Fact]
    public void LogRotation_IsReadFromItsJson()
    {
        Read(["--log-outputs=a"]).LogRotation.Should().BeNull();
        Read(["--log-outputs=a", "--enable-log-rotation"]).LogRotation.Should().Be(new LogRotation());
        Read([
            "--log-outputs=a",
            "--enable-log-rotation",
            """--log-rotation-config-json={"maxsize":5,"maxage":2,"maxbackups":3,"localtime":true,"compress":true}""",
        ])
            .LogRotation.Should()
            .Be(
                new LogRotation
                {
                    FileBytesMax = 5 << 20,
                    AgeDaysMax = 2,
                    BackupsMax = 3,
                    UsesLocalTime = true,
                    Compresses = true,
                }
            );
    }

    [Fact]
    public void EveryFlag_HasADistinctNameAndHelp()
    {
        ServerOptions
            .Flags.All.Select(flag => flag.Name)
            .Distinct(StringComparer.Ordinal)
            .Should()
            .HaveCount(ServerOptions.Flags.All.Count);
        Assert.All(ServerOptions.Flags.All, flag => flag.Help.Should().EndWith("."));
        Assert.All(ServerOptions.Flags.All, flag =>
            (flag.Note.Length == 0).Should().Be(flag.Effect == FlagEffect.Effective)
        );
    }

    /// <summary>
    /// etcd reads --cert-file and --key-file only if a listener uses TLS, but always reads the peer certificate's
    /// files.
    /// </summary>
    [Theory]
    [InlineData(false, "--cert-file=none")]
    [InlineData(false, "--key-file=none")]
    [InlineData(false, "--cert-file=none", "--key-file=none")]
    [InlineData(false, "--cert-file=none", "--auto-tls")]
    [InlineData(true, "--cert-file=none", "--client-cert-auth")]
    public void ClientCertificate_WithoutAListenerForIt_IsIgnoredWithAWarning(bool demanded, params string[] arguments)
    {
        const string ignored =
            "scheme is http or unix while key and cert files are present; ignoring key and cert files";
        const string notDemanded =
            "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth";
        var options = Read(arguments);
        options.ClientTls.Should().Be(new TlsSettings("", "", "", demanded));
        options.Warnings.Should().Equal(demanded ? [ignored, notDemanded] : [ignored]);
    }

    private static ServerOptions Read(string[] arguments, params (string Name, string Value)[] environment) =>
        ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read(arguments),
                environment.ToDictionary(pair => pair.Name, pair => pair.Value, StringComparer.Ordinal)
            )
        );
}
