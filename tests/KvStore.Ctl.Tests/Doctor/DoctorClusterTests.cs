using System.Text;
using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Runs doctor on faulty clusters of real processes. Each test injects several faults in turn, because starting members
/// is slow.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class DoctorClusterTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private ProcessCluster? _cluster;

    private ProcessCluster Cluster => _cluster ?? throw new InvalidOperationException("the test has made no cluster");

    public void Dispose()
    {
        _cluster?.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task SecureCluster_IsOneLine_UntilItsMembersFail()
    {
        var members = await StartSecureAsync(Checkout.Server, days: 365, SteadyLeader);
        var endpoint = "https://" + members[0].Endpoint;
        string[] tls = ["--cacert", _folder.Combine("ca.crt")],
            root = [.. tls, "--user=root:secret"];
        var open = await UntilAsync(["NoAuthentication"], endpoint, Slow, tls);
        (open.ExitCode, open.Status).Should().Be((0, "notice"));
        open.AdviceOf("NoAuthentication").Should().ContainAll("`kvctl user add root`", "`kvctl auth enable`");
        await SucceedAsync(endpoint, [.. tls, "user", "add", "root:secret"]);
        await SucceedAsync(endpoint, [.. tls, "auth", "enable"]);

        await UntilAsync([], endpoint, Slow, root);
        (await UntilSoundAsync(endpoint, [.. root, "--ignore", Slow]))
            .Should()
            .MatchRegex(@"^No problems found: 3 members, KvStore \S+, leader m\d, \d+ B of 2\.1 GB\.\n$");
        (await SucceedAsync(endpoint, [.. root, "get", "", "--prefix", "-w=json"])).Should().Contain("\"revision\":1,");

        var refused = await AtAsync(endpoint, Slow, [.. tls, "--user=root:wrong"]);
        (refused.ExitCode, refused.Status).Should().Be((2, "critical"));
        refused.TextOf("Unreachable").Should().Contain("authentication failed");
        (await AtAsync(endpoint, Slow)).TextOf("Unreachable").Should().Contain("no answer (tls: ");

        members[2].Process.Signal(ChildProcess.SignalStop);
        var frozen = await UntilAsync(
            ["QuorumAtRisk", "MemberDown"],
            static found => found.TextOf("MemberDown").Contains("the TLS handshake", StringComparison.Ordinal),
            endpoint,
            Slow,
            [.. root, "--command-timeout=3s"]
        );
        frozen.ExitCode.Should().Be(2);
        frozen
            .TextOf("MemberDown")
            .Should()
            .Be($"m3: no answer at https://{members[2].Endpoint} (i/o timeout: the TLS handshake takes too long).");

        // Without a quorum doctor cannot log in, so it must find the fault from the metrics alone.
        await members[1].KillAsync();
        await UntilAsync(["NoLeader", "Unreachable"], endpoint, Slow, [.. root, "--command-timeout=2s"]);
    }

    [Fact]
    public async Task Member_WithACertificateOfAnotherCa_NeedsItsFile_NotAStart()
    {
        var members = await StartSecureAsync(Checkout.Server, days: 365);
        var foreign = _folder.Combine("foreign");
        await TestCertificates.MakeAsync(foreign, "ca");
        await TestCertificates.MakeAsync(foreign, "member", "member", "127.0.0.1");
        await members[2].KillAsync();
        var certificate = foreign + "/member.crt";
        var key = foreign + "/member.key";
        var stranger = members[2]
            .With(
                "--cert-file",
                certificate,
                "--key-file",
                key,
                "--peer-cert-file",
                certificate,
                "--peer-key-file",
                key
            );
        Cluster.Own(stranger).Start();

        using var patience = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        Consultation found;
        do
        {
            found = await UntilAsync(
                ["QuorumAtRisk", "MemberDown"],
                "https://" + members[0].Endpoint,
                $"{Open},{Slow}",
                "--cacert",
                _folder.Combine("ca.crt")
            );
        } while (
            !found.TextOf("MemberDown").Contains("x509", StringComparison.Ordinal) && !patience.IsCancellationRequested
        );
        found.Output.Should().Contain("It runs, but its certificate or its CA is wrong.");

        await stranger.KillAsync();
        await StartAsync(members[2].With());
        await UntilAsync([], "https://" + members[0].Endpoint, $"{Open},{Slow}", "--cacert", _folder.Combine("ca.crt"));
    }

    [Fact]
    public async Task Etcd_WithClientCertificates_ShowsItsCertificatesAndMembers()
    {
        var members = await StartSecureAsync(
            Checkout.Etcd,
            days: 10,
            "--client-cert-auth",
            "--trusted-ca-file",
            _folder.Combine("ca.crt")
        );
        var endpoint = "https://" + members[0].Endpoint;
        string[] tls =
        [
            "--cacert",
            _folder.Combine("ca.crt"),
            "--cert",
            _folder.Combine("member.crt"),
            "--key",
            _folder.Combine("member.key"),
        ];
        const string Ignored = Slow + ",CertificateExpires";

        var expiring = await UntilAsync(["CertificateExpires"], endpoint, Slow, tls);
        (expiring.ExitCode, expiring.Status).Should().Be((1, "warning"));
        expiring
            .TextOf("CertificateExpires")
            .Should()
            .ContainAll(
                "m1, m2, m3: the certificate of the client port expires in 10 days.",
                "member.crt expires in 10 days."
            );
        (await UntilSoundAsync(endpoint, [.. tls, "--ignore", Ignored]))
            .Should()
            .MatchRegex(
                @"^No problems found: 3 members, etcd 3\.[0-9.]+, leader m\d, \d+ kB of 2\.1 GB\. Not checked: the memory limit and free disk space of m1, m2, m3 .*; peer and CA certificates .*\.\n$"
            );

        await members[2].KillAsync();
        var one = await UntilAsync(["QuorumAtRisk", "MemberDown"], endpoint, Ignored, tls);
        one.TextOf("MemberDown").Should().Be($"m3: no answer at https://{members[2].Endpoint} (connection refused).");
        one.TextOf("QuorumAtRisk")
            .Should()
            .Be("2 of 3 voting members are up, and writes need 2. One more failure stops them.");

        await members[1].KillAsync();
        var two = await UntilAsync(
            ["NoLeader", "QuorumAtRisk", "MemberDown"],
            endpoint,
            Ignored,
            [.. tls, "--command-timeout=2s"]
        );
        two.TextOf("QuorumAtRisk").Should().EndWith("Writes have stopped.");

        await StartAsync(members[1].With(), members[2].With());
        await UntilAsync(["CertificateExpires"], endpoint, Slow, tls);
        File.Delete(_folder.Combine("member.crt"));
        File.Delete(_folder.Combine("member.key"));
        await TestCertificates.MakeAsync(_folder.Path, "member", "member", "127.0.0.1");
        await UntilAsync([], endpoint, Slow, tls);
    }

    /// <summary>
    /// The second member advertises a client port at which nothing listens, and its peer port is behind a slow link.
    /// </summary>
    [Fact]
    public async Task TwoMembers_WithASlowLinkAndAWrongUrl_AreFound()
    {
        var plain = await MakeAsync(new() { Members = 2, Flags = static _ => [SteadyLeader] });
        await using var link = new FaultyLink(plain[1].PeerPort);
        link.Set(LinkFault.Delays);
        var initial = $"--initial-cluster=m1=http://127.0.0.1:{plain[0].PeerPort},m2=http://{link.Endpoint}";
        var closed = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        var members = await StartAsync(
            plain[0].With(initial),
            plain[1]
                .With(
                    initial,
                    $"--initial-advertise-peer-urls=http://{link.Endpoint}",
                    $"--advertise-client-urls={closed}"
                )
        );

        var hidden = await UntilAsync(
            ["Unreachable", "EvenVoters", "NoTls", "NoAuthentication"],
            plain[0].Endpoint,
            Slow
        );
        hidden
            .TextOf("Unreachable")
            .Should()
            .Be($"m2: no answer at {closed} (connection refused), but it is connected to other members.");
        hidden.TextOf("NoTls").Should().Be("m1, m2: clients and peers connect without TLS, at loopback addresses.");

        var both = $"{plain[0].Endpoint},{plain[1].Endpoint}";
        var slow = await UntilAsync(
            ["PeersSlow", "EvenVoters"],
            both,
            $"{Open},{Machine},LogSyncSlow,StoreWriteSlow",
            "--interval=2s"
        );
        slow.TextOf("PeersSlow")
            .Should()
            .MatchRegex(@"m\d: \d+ of \d+ round trips to m\d .* took longer than \d+ ms\.");
        // The members are restarted, because their counts of slow round trips are reset only at a start.
        link.Set(LinkFault.None);
        await Task.WhenAll(members.Select(static member => member.TerminateAsync()));
        await StartAsync(members[0].With(), members[1].With());
        await UntilAsync(["EvenVoters"], both, $"{Open},{Machine},LogSyncSlow,StoreWriteSlow");

        await SucceedAsync(
            plain[0].Endpoint,
            "member",
            "add",
            "m3",
            "--learner",
            $"--peer-urls=http://127.0.0.1:{FreePorts.Take(1)[0]}"
        );
        var unstarted = await UntilAsync(["MemberNotStarted", "EvenVoters"], both, $"{Open},{Slow}");
        await unstarted.FollowAsync("MemberNotStarted", both, "member remove");
        var even = await UntilAsync(["EvenVoters"], both, $"{Open},{Slow}");
        using var client = ClientOf(plain[1]);
        await even.FollowAsync(
            "EvenVoters",
            plain[0].Endpoint,
            "member remove",
            ("ID", $"{(await client.Maintenance.StatusAsync()).Header.MemberId:x}")
        );
        await UntilAsync([], plain[0].Endpoint, $"{Open},{Slow}");
    }

    /// <summary>
    /// With the longest election timeout, the members keep their leader while their links are frozen.
    /// </summary>
    [Fact]
    public async Task FrozenLinks_LeaveALearnerBehind_AndAVoterWithoutReads()
    {
        const string Ignored = $"{Open},{Slow}";
        _cluster = await ProcessCluster.StartAsync(
            new()
            {
                Members = 1,
                HasLinks = true,
                Flags = static _ => ["--election-timeout=50000"],
            }
        );
        var endpoint = Cluster.Members[0].Endpoint;
        using var client = ClientOf(Cluster.Members[0]);
        var joiner = await Cluster.MakeJoinerAsync();
        await SucceedAsync(endpoint, "member", "add", "m2", "--learner", $"--peer-urls={Cluster.PeerUrl(joiner)}");
        await StartAsync(joiner);
        await UntilAsync([], endpoint, Ignored);

        Cluster.SetLinks(LinkFault.Freezes);
        // Send a hundred puts at a time, because a member on a busy machine may refuse a part of a larger burst.
        foreach (var numbers in Enumerable.Range(0, 1100).Chunk(100))
            await Task.WhenAll(numbers.Select(n => client.Kv.PutAsync($"key{n}", "")));
        var behind = await UntilAsync(["MemberBehind"], endpoint, Ignored, "--command-timeout=2s");
        behind
            .TextOf("MemberBehind")
            .Should()
            .MatchRegex(@"^m2 \(learner\): 1,10\d committed entries are not applied yet\.$");
        Cluster.SetLinks(LinkFault.None);
        await UntilAsync([], endpoint, Ignored);

        var learner = (await client.Cluster.ListAsync(new())).Members.Single(static member => member.IsLearner);
        // Retries the promotion, because the leader may still refuse a learner whose lag is already too small for
        // doctor to report.
        await Until.TrueAsync(
            async () => await new CtlRun().RunAtAsync(endpoint, "member", "promote", $"{learner.ID:x}") == 0,
            TimeSpan.FromMinutes(2),
            interval: TimeSpan.FromMilliseconds(200)
        );
        await UntilAsync(["EvenVoters"], $"{joiner.Endpoint},{endpoint}", Ignored);
        Cluster.SetLinks(LinkFault.Freezes);
        var sick = await UntilAsync(["MemberSick", "EvenVoters"], endpoint, Ignored, "--command-timeout=2s");
        sick.TextOf("MemberSick").Should().MatchRegex(@"^m1.*: a linearizable read failed \(.+\)\.$");
        Cluster.SetLinks(LinkFault.None);
        await UntilAsync(["EvenVoters"], endpoint, Ignored);
    }

    /// <summary>
    /// The second member runs a copy of the server's executable in which the last digit of the version string is
    /// patched.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Upgrade_ThatIsHalfDone_IsFound(bool isEtcd)
    {
        var program = isEtcd ? Checkout.Etcd : Checkout.Server;
        var release = isEtcd
            ? (await ChildProcess.RunAsync(program, ["--version"])).Output.Split('\n')[0].Split(' ')[^1]
            : ReleaseTests.Release;
        var other = release[..^1] + (release[^1] == '1' ? '2' : '1');
        var members = await MakeAsync(new() { Members = 2, Program = program });
        await StartAsync(
            members[0],
            new(
                await CopyAsync(program, release, other),
                "m2",
                members[1].ClientPort,
                members[1].PeerPort,
                members[1].Arguments
            )
        );

        var name = isEtcd ? "etcd" : "KvStore";
        (await UntilAsync(["EvenVoters", "MixedReleases"], members[0].Endpoint, $"{Open},{Slow}"))
            .TextOf("MixedReleases")
            .Should()
            .Be($"The members run different releases: {name} {release} on m1; {name} {other} on m2.");

        await Cluster.Members[1].TerminateAsync();
        await StartAsync(members[1]);
        await UntilAsync(["EvenVoters"], members[0].Endpoint, $"{Open},{Slow}");
    }

    /// <summary>
    /// The third member is restarted as a cluster of its own. It gets the same member ID there, because it has the same
    /// peer URL and cluster token.
    /// </summary>
    [Fact]
    public async Task Founder_ThatHasNotStarted_AndIsLaterFoundedAlone_IsFound()
    {
        var members = await MakeAsync(new() { Program = Checkout.Etcd, Flags = static _ => [SteadyLeader] });
        await StartAsync(members[..2]);
        var early = await UntilAsync(["QuorumAtRisk", "MemberNotStarted"], members[0].Endpoint, $"{Open},{Slow}");
        early
            .TextOf("MemberNotStarted")
            .Should()
            .Be($"m3: has the peer URLs http://127.0.0.1:{members[2].PeerPort}, but has never joined the others.");

        await StartAsync(members[2]);
        await members[2].KillAsync();
        await StartAsync(
            members[2]
                .With(
                    $"--data-dir={_folder.Combine("alone")}",
                    $"--initial-cluster=m3=http://127.0.0.1:{members[2].PeerPort}"
                )
        );

        var found = await UntilAsync(["QuorumAtRisk", "ForeignMember"], members[0].Endpoint, $"{Open},{Slow}");
        found
            .TextOf("ForeignMember")
            .Should()
            .Be($"m3: the server at http://{members[2].Endpoint} and the other members belong to different clusters.");
        found
            .AdviceOf("ForeignMember")
            .Should()
            .ContainAll("Either side may have the wrong data", "keep a copy of its data");

        await Cluster.Members[2].KillAsync();
        await found.FollowAsync("ForeignMember", members[0].Endpoint, "member");
        await StartAsync(members[2].With($"--data-dir={_folder.Combine("empty")}", "--initial-cluster-state=existing"));
        await UntilAsync([], members[0].Endpoint, $"{Open},{Slow}");
    }

    /// <summary>
    /// Reruns doctor until it finds no problem, has compared the hashes, and has made no member log a rejected
    /// connection. One run may cause a rejection, because any client abandons a handshake that stalls. Returns doctor's
    /// text.
    /// </summary>
    private Task<string> UntilSoundAsync(string endpoint, string[] flags)
    {
        var rejectedRuns = 0;
        return Until.ResultAsync(RunAsync, IsSound, Timeouts.Longer);

        async Task<string> RunAsync()
        {
            var run = new CtlRun();
            var rejectionsBefore = Cluster.Members.Sum(RejectionsOf);
            var code = await run.RunAtAsync(endpoint, ["doctor", .. flags]);
            if (Cluster.Members.Sum(RejectionsOf) > rejectionsBefore)
            {
                rejectedRuns++;
                rejectedRuns.Should().Be(1, "doctor must not make members log rejected connections");
                return "a member has rejected a connection";
            }

            return code == 0 ? run.Output : $"exit code {code}: {run.Output}";
        }

        static int RejectionsOf(ServerProcess member) =>
            member.Process.Errors.AsSpan().Count("rejected connection on client");

        static bool IsSound(string text) =>
            text.StartsWith("No problems", StringComparison.Ordinal)
            && !text.Contains("hash", StringComparison.Ordinal);
    }

    private static async Task<string> SucceedAsync(string endpoint, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(endpoint, words)).Should().Be(0, run.Output + run.Errors);
        return run.Output;
    }

    private async Task<string> CopyAsync(string program, string release, string other)
    {
        var copy = _folder.Combine("copy/" + Path.GetFileName(program));
        (await ChildProcess.RunAsync("cp", ["-rL", Path.GetDirectoryName(program)!, _folder.Combine("copy")]))
            .Errors.Should()
            .BeEmpty();
        var file = File.Exists(copy + ".dll") ? copy + ".dll" : copy;
        var bytes = await File.ReadAllBytesAsync(file);
        while (bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(release)) is >= 0 and var at)
            Encoding.UTF8.GetBytes(other).CopyTo(bytes, at);
        // cp writes the executable. If this process wrote it, a child that another test is starting could inherit the
        // open file, and the program would fail to start (ETXTBSY).
        await File.WriteAllBytesAsync(_folder.Combine("changed"), bytes);
        (await ChildProcess.RunAsync("cp", [_folder.Combine("changed"), file])).Errors.Should().BeEmpty();
        return copy;
    }

    private async Task<ServerProcess[]> StartSecureAsync(string program, int days, params string[] flags)
    {
        await TestCertificates.MakeAsync(_folder.Path, "ca");
        var made = await ChildProcess.RunAsync(
            "env",
            [
                $"KVSTORE_CERT_DAYS={days}",
                Path.Combine(Checkout.Root, "deploy/certs/make-certs.sh"),
                _folder.Path,
                "member",
                "member",
                "127.0.0.1",
            ]
        );
        made.ExitCode.Should().Be(0, made.Errors);
        var certificate = _folder.Combine("member.crt");
        var key = _folder.Combine("member.key");
        string[] all =
        [
            "--cert-file",
            certificate,
            "--key-file",
            key,
            "--peer-cert-file",
            certificate,
            "--peer-key-file",
            key,
            "--peer-trusted-ca-file",
            _folder.Combine("ca.crt"),
            "--bcrypt-cost=4",
            .. flags,
        ];
        var members = await MakeAsync(
            new()
            {
                Program = program,
                HasHttpsUrls = true,
                Flags = _ => all,
            }
        );
        return await StartAsync(members);
    }

    private async Task<ServerProcess[]> MakeAsync(ProcessClusterOptions options)
    {
        _cluster = await ProcessCluster.MakeAsync(options);
        return [.. _cluster.Members];
    }

    private Task<ServerProcess[]> StartAsync(params ServerProcess[] members) => Cluster.StartMembersAsync(members);
}
