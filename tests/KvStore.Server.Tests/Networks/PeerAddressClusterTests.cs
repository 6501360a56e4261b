using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests clusters in which a member is unreachable at its peer URL, or reuses the peer URL of a removed member.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class PeerAddressClusterTests
{
    private const string Named = "cannot connect to the peer URL of a member";

    [Fact]
    public async Task ClosedPort_MemberJoinsBySnapshot_Leads_Votes_AndIsNamed()
    {
        string[] flags = ["--snapshot-count=100", "--snapshot-catchup-entries=50"];
        using var cluster = await ProcessCluster.StartWithTlsAsync(2, flags);
        var first = cluster.Members[0];
        var second = cluster.Members[1];
        using var channel = cluster.Connect(first);
        using var load = new PutLoad(channel, writers: 20, putsPerSecond: 300);
        load.Start();
        await load.UntilAcknowledgedAsync(700, Timeouts.Longer);
        await load.StopAsync();

        var closed = await cluster.MakeJoinerAsync([
            .. flags,
            $"--listen-peer-urls=https://127.0.0.1:{FreePorts.Take(1)[0]}",
        ]);
        await RetryAsync(
            cluster,
            first,
            "member",
            "add",
            closed.Name,
            $"--peer-urls=https://127.0.0.1:{closed.PeerPort}"
        );
        closed.Start();
        await closed.UntilReadyAsync();
        await closed.UntilLoggedAsync("installed a snapshot");
        await cluster.AssertHoldsAsync(load.Acknowledged);

        await first.UntilLoggedAsync(Named);
        await second.UntilLoggedAsync(Named);
        first
            .Process.Errors.Split('\n')
            .First(static line => line.Contains(Named, StringComparison.Ordinal))
            .Should()
            .Contain($"=https://127.0.0.1:{closed.PeerPort}");
        await closed.UntilLoggedAsync("another member cannot connect to this member's peer URL");
        (await PatientCtl(cluster, only: null).RunAsync("doctor"))
            .Output.Should()
            .Contain(
                $"PeerUrlUnreachable: m3: m1, m2 cannot connect to its peer URL https://127.0.0.1:{closed.PeerPort}"
            );

        // Move the leadership to the member whose peer port is unreachable. Only the leader renews leases, so a
        // follower must still manage to forward a renewal to that member.
        var id = (await channel.MembersAsync()).Members.Single(member => member.Name == closed.Name).ID;
        await RetryAsync(cluster, only: null, "move-leader", $"{id:x}");
        (await cluster.LeaderAsync()).Should().BeSameAs(closed);
        var lease = (await RetryAsync(cluster, first, "lease", "grant", "600")).Split(' ')[1];
        (await RetryAsync(cluster, first, "lease", "keep-alive", "--once", lease)).Should().Contain("TTL(600)");

        await second.KillAsync();
        await RetryAsync(cluster, first, "put", "with", "two");
    }

    [Fact]
    public async Task ClosedPort_OfAMemberWithAnotherDirectory_IsRefused()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var emptied = cluster.Members[2];
        await emptied.UntilKnownAsync(peers: 2, () => RetryAsync(cluster, emptied, "put", "k", "v"));
        await emptied.TerminateAsync();
        File.Delete(Path.Combine(cluster.Folder(emptied.Name), "member/identity"));
        using var closed = emptied.With($"--listen-peer-urls=https://127.0.0.1:{FreePorts.Take(1)[0]}");
        closed.Start();
        await closed.Process.WaitForExitAsync(TimeSpan.FromMinutes(1));
        closed.Process.ExitCode.Should().Be(1);
        closed.Process.Errors.Should().ContainAll("another data directory", "stays fenced");
        closed.Process.Errors.Should().NotContainAny("ready to serve", "peer became active");
    }

    [Fact]
    public async Task ClosedPort_InEtcd_IsNamedByTakeoverCheck()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Program = Checkout.Etcd });
        var first = cluster.Members[0];
        var third = cluster.Members[2];
        Task<ProcessResult> CheckAsync() =>
            ChildProcess.RunAsync(
                Checkout.Ctl,
                ["--endpoints", first.Endpoint, "--dial-timeout=30s", "--command-timeout=30s", "takeover", "check"]
            );
        (await CheckAsync()).Output.Should().Contain("can be taken over").And.NotContain("peer URL");

        await third.TerminateAsync();
        using var closed = third.With($"--listen-peer-urls=http://127.0.0.1:{FreePorts.Take(1)[0]}");
        closed.Start();
        await closed.UntilReadyAsync();
        // A member is ready once it has reached the leader, and may connect to the other follower later.
        var warning = $"warning: m3: m1, m2 cannot connect to its peer URL http://127.0.0.1:{third.PeerPort}";
        var result = await Until.ResultAsync(CheckAsync, run => run.Output.Contains(warning, StringComparison.Ordinal));
        result.ExitCode.Should().Be(0, result.ToString());
    }

    [Fact]
    public async Task Member_AtARemovedMembersAddress_IsNeverDialledUnderTheOldId()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var first = cluster.Members[0];
        var old = cluster.Members[2];
        using var channel = cluster.Connect(first);
        var id = (await channel.MembersAsync()).Members.Single(member => member.Name == old.Name).ID;
        await old.TerminateAsync();
        await RetryAsync(cluster, first, "member", "remove", $"{id:x}");
        await RetryAsync(cluster, first, "member", "add", old.Name, $"--peer-urls=https://127.0.0.1:{old.PeerPort}");
        await RetryAsync(cluster, cluster.Members[1], "get", "applied");

        using var successor = old.With("--data-dir", cluster.Folder("successor"), "--initial-cluster-state=existing");
        successor.Start();
        await successor.UntilReadyAsync();
        // The other members dial every peer once a second. Wait until both have connected to the new member.
        var added = (await channel.MembersAsync()).Members.Single(member => member.Name == old.Name).ID;
        foreach (var other in cluster.Members.Take(2))
            await other.UntilLoggedAsync($"\"peer became active\",\"peer-id\":\"{added:x}\"");
        await successor.TerminateAsync();
        successor.Process.Errors.Should().NotContain("ID mismatch");
    }

    private static Kvctl PatientCtl(ProcessCluster cluster, ServerProcess? only) =>
        cluster.Ctl(only).With("--dial-timeout=40s", "--command-timeout=40s");

    /// <summary>
    /// Runs kvctl, and retries on "unhealthy cluster". A cluster refuses membership changes with that error for some
    /// seconds after a member has connected.
    /// </summary>
    private static async Task<string> RetryAsync(ProcessCluster cluster, ServerProcess? only, params string[] words)
    {
        var result = await Until.ResultAsync(
            () => PatientCtl(cluster, only).RunAsync(words),
            static run => !run.Errors.Contains("unhealthy cluster", StringComparison.Ordinal),
            Timeouts.Longer,
            interval: TimeSpan.FromMilliseconds(200)
        );
        result.ExitCode.Should().Be(0, result.ToString());
        return result.Output;
    }
}
