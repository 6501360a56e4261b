using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// The manual's procedures, for three members on loopback that begin as etcd. Each ends when all members serve.
/// </summary>
internal sealed class ClusterProcedures(ProcessCluster cluster)
{
    private string Archive => "file://" + cluster.Folder("archive");

    private string Backup => cluster.Folder("backup.db");

    /// <summary>Converts a follower while etcd serves, and then the two other members together.</summary>
    public async Task TakeOverAsync()
    {
        Directory.CreateDirectory(cluster.Folder("archive"));
        var members = await LeaderLastAsync();
        await members[0].TerminateAsync();
        var first = cluster.Substitute(AsKvStore(members[0]));
        first.Start();
        await UntilLoggedAsync(first, "converted etcd's data directory");

        await members[1].TerminateAsync();
        await members[2].KillAsync();
        await cluster.StartMembersAsync(AsKvStore(members[1]), AsKvStore(members[2]));
        foreach (var member in cluster.Members)
            await UntilLoggedAsync(member, "compared the state after the takeover");
    }

    /// <summary>Restarts one member at a time with another release's server.</summary>
    public async Task RollAsync(string server)
    {
        foreach (var member in await LeaderLastAsync())
        {
            await member.TerminateAsync();
            await cluster.StartMembersAsync(member.RunBy(server));
        }
    }

    /// <summary>
    /// Loses a majority, continues with the remaining member, and adds the others again. That member is down during
    /// <paramref name="writeLostData"/>, and during the election of its successor.
    /// </summary>
    public async Task RecoverAsync(Func<Task> writeLostData)
    {
        var members = await LeaderLastAsync();
        var survivor = members[^1];
        var lost = members[..^1];
        await survivor.KillAsync();
        await writeLostData();
        await Task.WhenAll(lost.Select(static member => member.KillAsync()));

        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", cluster.Folder(survivor.Name));
        await cluster.StartMembersAsync(survivor);
        List<ServerProcess> joined = [survivor];
        foreach (var member in lost)
        {
            Directory.Delete(cluster.Folder(member.Name), recursive: true);
            await Kvctl
                .At(survivor.Endpoint)
                .SucceedAsync("member", "add", member.Name, "--peer-urls", cluster.PeerUrl(member));
            joined.Add(member);
            await cluster.StartMembersAsync(
                member.With("--initial-cluster", cluster.InitialCluster(joined), "--initial-cluster-state=existing")
            );
        }
    }

    /// <summary>Goes back to the moment before <paramref name="writeLostData"/>. The cluster keeps its ID.</summary>
    public async Task RestoreArchiveAsync(Func<Task> writeLostData)
    {
        using var leader = new KvClient(ArchivingMember.OptionsFor(await cluster.LeaderAsync()));
        var revision = (await leader.Maintenance.StatusAsync()).Header.Revision;
        await writeLostData();
        var archived = await Until.ResultAsync(
            async () => (await leader.Maintenance.StatusAsync()).Archive,
            archive => archive?.Revision >= revision
        );
        await StopAllAsync();

        string[] moment = ["--history", archived.History, $"--to-revision={revision}"];
        foreach (var member in cluster.Members)
        {
            var output = await Kvctl.Plain.SucceedAsync([
                "archive",
                "restore",
                Archive,
                .. moment,
                .. TargetOf(member),
            ]);
            moment = output.Split('\n')[0].Split(' ');
        }

        await cluster.StartAllAsync();
    }

    /// <summary>Goes back to a backup from before <paramref name="writeLostData"/>. The cluster's ID changes.</summary>
    public async Task RestoreBackupAsync(Func<Task> writeLostData)
    {
        await Kvctl.At(cluster.Members[0].Endpoint).SucceedAsync("snapshot", "save", Backup);
        await writeLostData();
        var bump = (await Kvctl.Plain.SucceedAsync("snapshot", "bump", Backup)).Trim();
        await StopAllAsync();

        string[] raise = ["--bump-revision", bump, "--mark-compacted", "--initial-cluster-token", "restored-" + bump];
        foreach (var member in cluster.Members)
            await Kvctl.Plain.SucceedAsync(["snapshot", "restore", Backup, .. raise, .. TargetOf(member)]);
        await cluster.StartAllAsync();
    }

    /// <summary>Replaces the leader by a member at a new address. No application is told that address.</summary>
    public async Task ReplaceAsync()
    {
        var old = await cluster.LeaderAsync();
        var successor = AsKvStore(await cluster.MakeJoinerAsync());
        var url = cluster.PeerUrl(successor);
        using var replace = Kvctl.At(old.Endpoint).Start("member", "replace", old.Name, url, "--name", successor.Name);
        await Until.TrueAsync(
            () => replace.Output.Contains("is added as a learner", StringComparison.Ordinal),
            details: () => replace.Errors
        );
        await cluster.StartMembersAsync(successor);
        await old.Process.WaitForExitAsync(Timeouts.Longer);
        cluster.Retire(old);
    }

    private static string[] TargetOf(ServerProcess member) => ["--replace", .. ArchivingMember.RestoreFlags(member)];

    private static Task UntilLoggedAsync(ServerProcess member, string text) =>
        Until.TrueAsync(
            () => member.Process.Errors.Contains(text, StringComparison.Ordinal),
            details: () => member.Process.Errors,
            what: text
        );

    private ServerProcess AsKvStore(ServerProcess member) =>
        member.RunBy(Checkout.Server).With("--archive-url", Archive);

    private async Task<ServerProcess[]> LeaderLastAsync()
    {
        var leader = await cluster.LeaderAsync();
        return [.. cluster.Members.Where(member => member != leader), leader];
    }

    private Task StopAllAsync() => Task.WhenAll(cluster.Members.Select(static member => member.TerminateAsync()));
}
