using System.Net.Security;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Odd settings with which etcd 3.7 starts: combinations, repetitions and empty values.</summary>
public sealed class AcceptedAsInEtcdTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("--metrics=all is neither basic nor extensive; using basic", "--metrics=all")]
    [InlineData("--max-learners=99999999999 is out of range; using 2147483647", "--max-learners=99999999999")]
    [InlineData("--compaction-batch-limit=-1 is out of range; using 0", "--compaction-batch-limit=-1")]
    [InlineData(
        "--auto-compaction-retention=1h keeps 3600000000000 revisions*",
        "--auto-compaction-mode=revision",
        "--auto-compaction-retention=1h"
    )]
    [InlineData("--auth-token is empty; using simple tokens", "--auth-token=")]
    [InlineData("--v2-deprecation has no effect*", "--v2-deprecation=write-only-skip-check,gone")]
    [InlineData("flag -test.outputdir is no longer supported*", "--test.outputdir=a")]
    [InlineData(
        "*not a host and a port; sending no traces",
        "--enable-distributed-tracing",
        "--distributed-tracing-address="
    )]
    [InlineData("*name is empty; using etcd", "--enable-distributed-tracing", "--distributed-tracing-service-name=")]
    [InlineData("--enable-log-rotation has no effect*", "--enable-log-rotation", "--log-outputs=stdout,stderr")]
    [InlineData("--enable-log-rotation has no effect*", "--enable-log-rotation", "--log-outputs=/dev/stdout")]
    [InlineData(
        "*maxage is negative; using 0",
        "--enable-log-rotation",
        "--log-outputs=a",
        "--log-rotation-config-json={\"maxage\":-1,\"compress\":null}"
    )]
    [InlineData("scheme is HTTP while --peer-client-cert-auth is enabled*", "--peer-client-cert-auth")]
    public void OddSetting_IsAWarning(string warning, params string[] arguments) =>
        Read(arguments).Warnings.Should().ContainSingle().Which.Should().Match(warning);

    [Theory]
    [InlineData("--discovery-srv=", "--initial-cluster=default=http://localhost:2380")]
    [InlineData("--discovery-token=")]
    [InlineData("--discovery-endpoints=")]
    [InlineData("--initial-advertise-peer-urls=", "--listen-peer-urls=")]
    [InlineData("--listen-client-urls=", "--advertise-client-urls=")]
    [InlineData("--peer-cert-allowed-cn=", "--peer-cert-allowed-hostname=")]
    [InlineData("--self-signed-cert-validity=0")]
    public void EmptyValue_ChangesNothing(params string[] arguments)
    {
        static object Facts(ServerOptions options) =>
            new
            {
                options.Discovery,
                options.DiscoveryDomain,
                options.InitialCluster,
                options.InitialClusterToken,
                options.AdvertisePeer,
                options.AdvertiseClient,
                options.ListenPeer,
                options.ListenClient,
                options.PeerTls,
                options.Warnings,
            };

        Facts(Read(arguments)).Should().BeEquivalentTo(Facts(Read()));
    }

    [Fact]
    public void EmptyUrls_KeepTheEarlierOnes() =>
        Read("--advertise-client-urls=http://127.0.0.1:1", "--advertise-client-urls=")
            .AdvertiseClient.Should()
            .Equal("http://127.0.0.1:1");

    [Fact]
    public void EmptyInitialCluster_LeavesTheMembersToDiscovery() =>
        Read("--initial-cluster=", "--discovery-srv=cluster.invalid")
            .DiscoveryDomain!.Name.Should()
            .Be("cluster.invalid");

    [Fact]
    public void EmptyPeerClientCertificate_IsThePeerCertificate() =>
        Read("--peer-auto-tls", "--peer-client-cert-file=", "--peer-client-key-file=")
            .PeerClientTls.HasCertificate.Should()
            .BeTrue();

    [Fact]
    public void DefaultInitialCluster_WrittenOut_FollowsTheName()
    {
        Read("--name=m1", "--initial-cluster=default=http://localhost:2380").InitialCluster.Keys.Should().Equal("m1");
        ReadFile("initial-cluster: default=http://localhost:2380\ndiscovery-srv: cluster.invalid")
            .DiscoveryDomain.Should()
            .NotBeNull();
    }

    /// <summary>member/wal/kvstore is the log directory of a member that took over from etcd.</summary>
    [Theory]
    [InlineData("member/wal")]
    [InlineData("member/wal/kvstore")]
    public void JoiningMember_HasTheUrlsOfTheInitialCluster_UntilItHasALog(string log)
    {
        string[] joining =
        [
            "--data-dir",
            _folder.Path,
            "--name=b",
            "--initial-cluster-state=existing",
            "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2",
        ];
        string[] moved = [.. joining, "--initial-advertise-peer-urls=http://127.0.0.1:3"];
        Read(joining).AdvertisePeer.Should().Equal("http://127.0.0.1:2");
        Read(moved).Warnings.Should().ContainSingle().Which.Should().EndWith("using the URLs in --initial-cluster");

        Directory.CreateDirectory(_folder.Combine(log));
        File.WriteAllText(_folder.Combine(log + "/0.wal"), "");
        Read(moved).AdvertisePeer.Should().Equal("http://127.0.0.1:3");
    }

    [Fact]
    public void FeatureGates_Repeated_AddUp()
    {
        var gates = Read(
            "--feature-gates=InitialCorruptCheck=true,SetMemberLocalAddr=true",
            "--feature-gates=",
            "--feature-gates=CompactHashCheck=true,SetMemberLocalAddr=false"
        ).Gates;
        (
            gates.IsEnabled("InitialCorruptCheck"),
            gates.IsEnabled("CompactHashCheck"),
            gates.IsEnabled("SetMemberLocalAddr")
        )
            .Should()
            .Be((true, true, false));
    }

    [Fact]
    public void OldName_InAVariable_YieldsToTheNewOne()
    {
        var options = ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read(["--max-learners=3", "--feature-gates=InitialCorruptCheck=false"]),
                new Dictionary<string, string>
                {
                    ["ETCD_EXPERIMENTAL_MAX_LEARNERS"] = "2",
                    ["ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK"] = "true",
                }
            )
        );
        (options.LearnersMax, options.Maintenance.ChecksAtStart, options.Warnings.Count).Should().Be((3, false, 2));
    }

    [Fact]
    public void PeerAutoTls_DropsEveryCheckOfPeers_AndSaysSo()
    {
        var options = Read(
            "--peer-auto-tls",
            "--peer-client-cert-auth",
            "--peer-trusted-ca-file=none",
            "--peer-cert-allowed-cn=a"
        );
        options.PeerTls.Should().BeEquivalentTo(Read("--peer-auto-tls").PeerTls);
        options
            .Warnings.Should()
            .HaveCount(3)
            .And.AllSatisfy(static warning => warning.Should().Contain("has no effect with --peer-auto-tls"));
    }

    /// <summary>
    /// With --auto-tls, etcd ignores the CA file and accepts every client. KvStore differs on purpose.
    /// </summary>
    [Fact]
    public void ClientAutoTls_KeepsTheCheckOfACaFile()
    {
        var authorities = _folder.Combine("ca.crt");
        File.WriteAllText(authorities, "");
        var tls = Read(
            "--auto-tls",
            "--client-cert-auth",
            "--trusted-ca-file",
            authorities,
            "--listen-metrics-urls=https://127.0.0.1:1"
        ).ClientTls;
        (tls.TrustedAuthorities, tls.ClientCertificateDemanded).Should().Be((authorities, true));
    }

    /// <summary>With these flags, etcd starts and accepts every client. KvStore differs on purpose.</summary>
    [Fact]
    public void ClientAutoTls_WithACheckButNoCaFile_IsRefused() =>
        Invoking(static () => Read("--auto-tls", "--client-cert-auth", "--listen-metrics-urls=https://127.0.0.1:1"))
            .Should()
            .Throw<ConfigurationException>()
            .WithMessage("--client-cert-auth needs --trusted-ca-file*");

    [Fact]
    public void CipherSuite_ThatIsBroken_IsLeftOut()
    {
        var options = Read("--cipher-suites=TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
        options
            .CipherSuites.Should()
            .Contain(TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256)
            .And.NotContain(TlsCipherSuite.TLS_RSA_WITH_3DES_EDE_CBC_SHA);
        options.Warnings.Should().Equal("--cipher-suites: TLS_RSA_WITH_3DES_EDE_CBC_SHA is insecure; leaving it out");
    }

    [Fact]
    public void Log_InOtherSpellings_IsUnderstood()
    {
        var options = Read("--log-level=warning", "--log-outputs=/dev/stdout,/dev/stderr,file:///a/b.log");
        options.LogLevel.Should().Be("warn");
        options.LogOutputs.Should().Equal("stdout", "stderr", "/a/b.log");
    }

    [Fact]
    public void Localhost_BesideItsIpv6Address_IsOneListener() =>
        Read("--listen-peer-urls=http://[::1]:1,http://localhost:1")
            .ListenPeer.Should()
            .ContainSingle()
            .Which.Host.Should()
            .Be("localhost");

    [Fact]
    public void MistypedKey_ThatRisksNeitherDataNorAccess_IsAWarning() =>
        ReadFile("quota_backend_bytes: 1")
            .Warnings.Should()
            .Equal(
                "the configuration file's key quota_backend_bytes is unknown; ignoring it (line 1); did you mean quota-backend-bytes?"
            );

    private ServerOptions ReadFile(string content)
    {
        File.WriteAllText(_folder.Combine("etcd.yaml"), content);
        return Read("--config-file", _folder.Combine("etcd.yaml"));
    }

    private static ServerOptions Read(params string[] arguments) =>
        ServerOptionsReader.Read(Settings.Join(ServerCommandLine.Read(arguments), new Dictionary<string, string>()));
}
