using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Restores one voter and one read replica from a snapshot, with the member lists from the configuration that `kvctl
/// cluster` wrote.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ReplicaRestoreTests : IDisposable
{
    private readonly SetupMachine _machine = new();

    [Fact]
    public async Task Restore_KeepsTheReplica_SoThatWritesDoNotWaitForIt()
    {
        _machine.PlaceData("a");
        await _machine.InFolderAsync("cluster", "create", _machine.Address("a"));
        await _machine.RunAsync(_machine.Install("a"));
        var voter = await _machine.StartAsync("a");
        _machine.PlaceData("b");
        await _machine.InFolderAsync([.. _machine.At("a"), "cluster", "add", _machine.Address("b"), "--read-replica"]);
        await _machine.RunAsync(_machine.Install("b"));
        var replica = await _machine.StartAsync("b");
        await _machine.RunAsync([.. _machine.At("b"), "put", "k", "saved"]);
        await _machine.RunAsync([.. _machine.At("b"), "snapshot", "save", _machine.PathOf("backup.db")]);
        string[] replace = ["cluster", "add", _machine.Address("c"), "--replace", "b", "--dir", _machine.Cluster];
        (await _machine.RefusedAsync([.. _machine.At("a"), .. replace])).Should().Contain("b is a read replica");

        var variables = await _machine.ShellAsync(". cluster/kvctl.env; echo -n $INITIAL_CLUSTER $READ_REPLICAS");
        var voters = variables.Split(' ')[0];
        var replicas = variables.Split(' ')[^1];
        await Until.TrueAsync(() => File.Exists(_machine.PathOf("data-b/member/read-replica")));
        var asVoter = await _machine.AttemptAsync([.. Restore("b", $"{voters},{replicas}", ""), "--dry-run"]);
        asVoter.Errors.Should().StartWith("warning: b is a read replica, but will vote");
        (await _machine.RefusedAsync(Restore("b", voters, ""))).Should().Contain("give all members --read-replicas");
        (await _machine.RefusedAsync(Restore("b", $"{voters},{replicas}", replicas))).Should().Contain("is in both");
        (await _machine.RefusedAsync(Restore("b", "", replicas))).Should().Contain("at least one voting member");

        await replica.TerminateAsync();
        await voter.TerminateAsync();
        await _machine.RunAsync(Restore("a", voters, replicas));
        await _machine.RunAsync(Restore("b", voters, replicas));
        voter = await _machine.StartAsync("a");
        await _machine.RunAsync([.. _machine.At("a"), "put", "l", "alone"]);
        replica = await _machine.StartAsync("b");
        (await _machine.RunAsync([.. _machine.At("b"), "get", "k", "m"])).Should().Be("k\nsaved\nl\nalone\n");
        (await _machine.RunAsync([.. _machine.At("b"), "member", "list"])).Should().Contain(", true, read replica\n");

        var file = _machine.PathOf("cluster.restore");
        (await _machine.InFolderAsync("cluster", "restore", _machine.PathOf("backup.db"), "-o", file))
            .Should()
            .Contain("on a, b (read replica);");
        await replica.TerminateAsync();
        await voter.TerminateAsync();
        await _machine.RunAsync("member", "restore", file, "--config-dir", _machine.ConfigOf("a"));
        await _machine.StartAsync("a");
        await _machine.RunAsync([.. _machine.At("a"), "put", "l", "alone again"]);
        (await _machine.RunAsync([.. _machine.At("a"), "member", "list"])).Should().Contain(", true, read replica\n");
    }

    public void Dispose() => _machine.Dispose();

    private string[] Restore(string member, string voters, string replicas) =>
        [
            "snapshot",
            "restore",
            _machine.PathOf("backup.db"),
            "--replace",
            "--env-file",
            _machine.SettingsOf(member),
            "--initial-cluster",
            voters,
            "--read-replicas",
            replicas,
        ];
}
