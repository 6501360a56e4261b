using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A member loads each new store into the page cache, without waiting for a slow list.</summary>
[Trait("Tier", "e2e")]
public sealed class NewStoreWarmUpTests
{
    [Fact]
    public async Task Store_FromASnapshot_IsLoaded()
    {
        using var cluster = await StartFilledAsync(members: 1, "--snapshot-count=50", "--snapshot-catchup-entries=10");
        var joiner = await cluster.MakeJoinerAsync();
        var founder = cluster.Ctl(cluster.Members[0]);
        await founder.SucceedAsync("member", "add", joiner.Name, "--learner", $"--peer-urls={cluster.PeerUrl(joiner)}");

        await cluster.StartMembersAsync(joiner);

        joiner.Process.Errors.Should().Contain("receiving database snapshot");
        await UntilCachedAsync(cluster, joiner);
    }

    [Fact]
    public async Task Store_FromARepair_IsLoaded()
    {
        using var cluster = await StartFilledAsync(members: 3);
        var member = cluster.Members[0];
        await member.TerminateAsync();
        foreach (var table in CachedTables.FilesIn(cluster.Folder(member.Name)))
            File.Delete(table);

        await cluster.StartMembersAsync(member);

        await UntilCachedAsync(cluster, member);
    }

    [Fact]
    public async Task Store_AfterADefragmentation_IsLoaded()
    {
        using var cluster = await StartFilledAsync(members: 1);
        var member = cluster.Members[0];
        await member.UntilLoggedAsync("loaded the store into the page cache");
        await CachedTables.EvictAsync(cluster.Folder(member.Name));

        await cluster.Ctl().SucceedAsync("defrag", "--command-timeout=60s");

        await UntilCachedAsync(cluster, member);
    }

    /// <summary>Writes 6 MB, and restarts the first member, so that its keys are in table files.</summary>
    private static async Task<ProcessCluster> StartFilledAsync(int members, params string[] flags)
    {
        var cluster = await ProcessCluster.StartAsync(new() { Members = members, Flags = _ => flags });
        var member = cluster.Members[0];
        var value = new byte[45_000];
        var random = new Random(1);
        for (var key = 0; key < 100; key++)
        {
            random.NextBytes(value);
            await cluster.ChannelOf(member).PutAsync($"key{key}", Convert.ToBase64String(value));
        }

        await member.TerminateAsync();
        await cluster.StartMembersAsync(member);
        return cluster;
    }

    private static Task UntilCachedAsync(ProcessCluster cluster, ServerProcess member)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/fincore"), "fincore is not installed");
        return Until.TrueAsync(
            async () => await CachedTables.CachedShareAsync(cluster.Folder(member.Name)) > 0.9,
            Timeouts.Shortest,
            details: () => member.Process.Errors
        );
    }
}
