namespace KvStore.Machines.Tests;

/// <summary>The majority is lost, and then all data. Authentication is on, and nobody can log in without a majority.</summary>
public sealed class DisasterTests(Releases releases)
{
    private const string LoseData = "on $n 'systemctl kill --signal KILL kvstore; systemctl stop kvstore; rm -r /var/lib/kvstore/data'";

    [Fact]
    public async Task LostQuorum_ThenLostCluster_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.RunBlockAsync("auth-enable", "ROOT_PASSWORD=secret");
        await room.ShellAsync("kvctl put greeting hello");
        await room.RunBlockAsync("backup");
        await room.ShellAsync("head -c 5000 backups/*.db > damaged.db");
        await room.FailBlockAsync("restore", "set +eu +o pipefail; BACKUP=damaged.db");
        await room.ShellAsync("kvctl endpoint health; kvctl --endpoints $(client_url 1) put later too");

        await room.ShellAsync($"for n in 2 3; do {LoseData}; done");
        await room.FailAsync("kvctl --command-timeout 1s put never there");
        await room.RunBlockAsync("quorum-lost", "SURVIVOR=1");
        await room.RunBlockAsync("add-members", "NEW='2 3'");
        // The next start does not force a new cluster again.
        await room.ShellAsync("start 1");
        (await room.VotersAsync()).Should().Be("member1 member2 member3");
        (await room.ShellAsync("kvctl --endpoints $(client_url 3) get later")).Should().Be("later\ntoo\n");

        await room.ShellAsync($"for n in 1 2; do {LoseData}; done");
        await room.LoseServerAsync(3);
        await room.AddServersAsync(4);
        await room.ShellAsync("set_members 1 2 4; prepare 4; configure 4 \"ETCD_INITIAL_CLUSTER=$(initial_cluster)\"");
        await room.RunBlockAsync("restore");
        (await room.ShellAsync("kvctl get greeting; kvctl get later")).Should().Be("greeting\nhello\n");
        var seen = (await room.ShellAsync("kvctl put later again > /dev/null; revision")).Trim();
        await room.RunBlockAsync("restore");
        await room.ShellAsync($"[ $(revision) -gt {seen} ]");
        await room.RunBlockAsync("health");
    }
}
