using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests the term and the revision that clients see after each kind of restore. Patroni rejects answers whose term has
/// fallen under the same cluster ID, and clients in Lua round revisions of more than 14 digits.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RestoredNumbersTests : IDisposable
{
    private const long LuaLimit = 100_000_000_000_000;

    private readonly TestFolder _folder = new();
    private readonly ServerProcess _member;

    public RestoredNumbersTests()
    {
        Directory.CreateDirectory(_folder.Combine("archive"));
        _member = ServerProcess.OneMember(Checkout.Server, Data, "--archive-url", Archive);
    }

    private string Data => _folder.Combine("data");

    private string Archive => "file://" + _folder.Combine("archive");

    private string Backup => _folder.Combine("backup.db");

    private string[] Target => ArchivingMember.RestoreFlags(_member);

    [Fact]
    public async Task Term_ThroughRestoresAndARecovery_Rises()
    {
        var headers = await RunProceduresAsync();
        await RestoreBackupAsync();
        headers.Add(await ServeOnceAsync());

        headers.Select(static header => header.Cluster).Distinct().Should().ContainSingle();
        headers.Select(static header => header.Term).Should().BeInAscendingOrder().And.OnlyHaveUniqueItems();
    }

    [Fact]
    public async Task Revision_ThroughRestoresAndARecovery_Rises_AndFitsLua()
    {
        var revisions = (await RunProceduresAsync()).ConvertAll(static header => header.Revision);

        revisions.Should().OnlyContain(static revision => revision < LuaLimit);
        revisions.Should().BeInAscendingOrder().And.OnlyHaveUniqueItems();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Term_OfASurvivorThatMissedElections_IsAboveThem(bool isForced)
    {
        using var cluster = await ProcessCluster.StartAsync(new());
        var survivor = cluster.Members[0];
        ServerProcess[] lost = [.. cluster.Members.Skip(1)];
        await survivor.TerminateAsync();
        var termAtLoss = (await PutAsync(await cluster.LeaderAsync())).Term;
        var before = await Until.ResultAsync(
            async () =>
            {
                var leader = await cluster.LeaderAsync();
                var follower = await PutAsync(lost.Single(member => member != leader));
                await cluster.Ctl(leader).RunAsync("move-leader", $"{follower.Member:x}");
                return follower;
            },
            header => header.Term > termAtLoss + 2
        );

        await Task.WhenAll(lost.Select(static member => member.KillAsync()));
        if (isForced)
            survivor = survivor.With("--force-new-cluster");
        else
            await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", cluster.Folder(survivor.Name));
        await cluster.StartMembersAsync(survivor);

        var after = await PutAsync(survivor);
        after.Cluster.Should().Be(before.Cluster);
        after.Term.Should().BeGreaterThan(before.Term);
    }

    /// <summary>Follows the manual for a cluster whose revision an earlier release has raised.</summary>
    [Fact]
    public async Task Revision_OfSixteenDigits_KeepsRising_UntilTheKeysMoveToANewCluster()
    {
        await ServeOnceAsync(SaveAsync);
        var microseconds = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 1000;
        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", Data, $"--bump-revision={microseconds}");
        var raised = await ServeOnceAsync();
        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", Data);
        var recovered = await ServeOnceAsync();
        recovered.Revision.Should().BeGreaterThan(raised.Revision);

        string[] replace = ["snapshot", "restore", Backup, "--replace", .. Target];
        var refused = await Kvctl.Plain.RunAsync([.. replace, .. await BumpAsync()]);
        refused.Errors.Should().Contain("kvctl snapshot bump --above");
        await Kvctl.Plain.SucceedAsync([.. replace, .. await BumpAsync($"--above={raised.Revision}")]);
        var kvctl = Kvctl.At(_member.Endpoint);
        var keys = _folder.Combine("keys.jsonl");
        var restored = await ServeOnceAsync(async () =>
        {
            await kvctl.SucceedAsync("put", "route", "kept");
            await kvctl.SucceedAsync("export", "--output", keys);
        });
        restored.Revision.Should().BeGreaterThan(recovered.Revision);

        using var fresh = await ProcessCluster.StartAsync(new() { Members = 1 });
        await fresh.Ctl().SucceedAsync("import", keys);
        (await fresh.Ctl().SucceedAsync("get", "route")).Should().Be("route\nkept\n");
        (await PutAsync(fresh.Members[0])).Revision.Should().BeLessThan(LuaLimit);
    }

    public void Dispose()
    {
        _member.Dispose();
        _folder.Dispose();
    }

    private static async Task<Header> PutAsync(ServerProcess member)
    {
        using var answer = JsonDocument.Parse(
            await Kvctl.At(member.Endpoint).SucceedAsync("put", "k", "v", "-w", "json")
        );
        var header = answer.RootElement.GetProperty("header");
        return new Header(
            Cluster: header.GetProperty("cluster_id").GetUInt64(),
            Member: header.GetProperty("member_id").GetUInt64(),
            Term: header.GetProperty("raft_term").GetUInt64(),
            Revision: header.GetProperty("revision").GetInt64()
        );
    }

    /// <summary>Returns a header from before and after each procedure. The restores begin on an empty disk.</summary>
    private async Task<List<Header>> RunProceduresAsync()
    {
        List<Header> headers = [await ServeOnceAsync(SaveAsync)];

        Directory.Delete(Data, recursive: true);
        await Kvctl.Plain.SucceedAsync(["archive", "restore", Archive, .. Target]);
        headers.Add(await ServeOnceAsync());

        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", Data);
        headers.Add(await ServeOnceAsync());

        await RestoreBackupAsync(await BumpAsync());
        headers.Add(await ServeOnceAsync());
        return headers;
    }

    /// <summary>Starts the member for one put and for the given work. Returns the put's header.</summary>
    private async Task<Header> ServeOnceAsync(Func<Task>? work = null)
    {
        _member.Start();
        await _member.UntilReadyAsync();
        var header = await PutAsync(_member);
        if (work is not null)
            await work();
        await _member.TerminateAsync();
        return header;
    }

    /// <summary>Takes a backup, and waits until the archive has the same data.</summary>
    private async Task SaveAsync()
    {
        await Kvctl.At(_member.Endpoint).SucceedAsync("snapshot", "save", Backup);
        using var client = new Client.KvClient(ArchivingMember.OptionsFor(_member));
        await Until.ArchivedAsync(client);
    }

    private async Task<string[]> BumpAsync(params string[] flags)
    {
        var bump = await Kvctl.Plain.SucceedAsync(["snapshot", "bump", Backup, .. flags]);
        return ["--bump-revision", bump.Trim(), "--mark-compacted"];
    }

    private async Task RestoreBackupAsync(params string[] flags)
    {
        Directory.Delete(Data, recursive: true);
        await Kvctl.Plain.SucceedAsync(["snapshot", "restore", Backup, .. Target, .. flags]);
    }

    private sealed record Header(ulong Cluster, ulong Member, ulong Term, long Revision);
}
