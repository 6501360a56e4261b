using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// The ways to go on after a majority is lost, with real processes: --force-new-cluster, and `kvctl member recover`.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RecoveryTests : IDisposable
{
    private static readonly Kvctl _kvctl = new()
    {
        Environment = new Dictionary<string, string> { ["PATH"] = Path.GetDirectoryName(Checkout.Server)! },
    };

    private readonly TestFolder _folder = new();
    private readonly ServerProcess[] _members;
    private readonly HashSet<ServerProcess> _started = [];

    public RecoveryTests() =>
        _members = ServerProcess.Cluster(Checkout.Server, _folder.Path, 3, "http", _ =>
            ["--heartbeat-interval", "50", "--election-timeout", "500"]
        );

    public void Dispose()
    {
        foreach (var member in _started)
            member.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ForgottenFlag_IsIgnored_UntilAStartWithoutIt(bool byEarlierRelease)
    {
        await KillAsync(await StartAsync(_members));
        var forced = _members[0].With("--force-new-cluster");
        await StartAsync(forced);
        var others = await AddOthersAsync(forced);
        await forced.TerminateAsync();
        if (byEarlierRelease)
            File.Delete(Path.Combine(DirectoryOf(forced), "member/forced"));
        await UntilPutAsync(others[0], "acknowledged");

        await StartAsync(forced);
        forced.Process.Errors.Should().Contain("--force-new-cluster is ignored");
        (await GetAsync(forced)).Value.Should().Be("acknowledged");
        (await NamesAsync(forced)).Should().Be("m1 m2 m3");

        await KillAsync([forced, .. others]);
        await KillAsync(await StartAsync([_members[0]], "opened the member"));
        await StartAsync(forced);
        (await NamesAsync(forced)).Should().Be("m1");
    }

    [Fact]
    public async Task Flag_ThatIsConfiguredAnew_ActsAgain()
    {
        await KillAsync(await StartAsync(_members));
        var forced = _members[0].With("--force-new-cluster");
        await StartAsync(forced);
        await KillAsync([forced, .. await AddOthersAsync(forced)]);
        var settings = Directory.CreateDirectory(_folder.Combine("etc")).FullName;
        await File.WriteAllTextAsync(
            Path.Combine(settings, "kvstore.env"),
            $"ETCD_NAME=m1\nETCD_DATA_DIR={DirectoryOf(forced)}\nETCD_FORCE_NEW_CLUSTER=true\n"
        );
        string[] configure = ["member", "configure", "--config-dir", settings, "ETCD_FORCE_NEW_CLUSTER=true"];

        (await _kvctl.RunAsync([.. configure, "--dry-run"])).Output.Should().StartWith("would change: ");
        (await _kvctl.RunAsync(configure))
            .Should()
            .Match<ProcessResult>(static armed =>
                armed.Output.StartsWith("changed: ") && armed.Errors.Contains("removes all other members")
            );
        (await _kvctl.RunAsync(configure)).Output.Should().StartWith("unchanged: ");
        await StartAsync(forced);
        (await NamesAsync(forced)).Should().Be("m1");
    }

    [Fact]
    public async Task ForgottenFlag_DoesNotSplitARestoredCluster()
    {
        await StartAsync(_members);
        await UntilPutAsync(_members[0], "saved");
        await UntilSucceedsAsync(_members[0], "snapshot", "save", _folder.Combine("saved.db"));
        await KillAsync(_members);
        foreach (var member in _members)
        {
            Directory.Delete(DirectoryOf(member), recursive: true);
            string[] flags = ["--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"];
            var restored = await _kvctl.RunAsync([
                "snapshot",
                "restore",
                _folder.Combine("saved.db"),
                .. flags.SelectMany(flag => member.Arguments.SkipWhile(word => word != flag).Take(2)),
            ]);
            restored.ExitCode.Should().Be(0, restored.Errors);
        }

        var started = await StartAsync([_members[0].With("--force-new-cluster"), .. _members[1..]]);
        (await NamesAsync(started[0])).Should().Be("m1 m2 m3");
    }

    [Fact]
    public async Task DamagedLog_IsRefusedWithAWayOut_ByTheStartAndByRecover()
    {
        await KillAsync(await StartAsync(_members));
        var member = _members[0];
        await ShellAsync(
            $"for log in {DirectoryOf(member)}/member/wal/*.wal; do printf damage | dd of=$log bs=1 seek=20 conv=notrunc; done"
        );

        await StartAsync([member], "the member cannot start");
        member.Process.Errors.Should().Contain("If the other members have no majority");
        // With this file, a recovery could do without the head of the log.
        await ShellAsync($"rm -f {DirectoryOf(member)}/member/identity");
        (await RecoverAsync(member))
            .Errors.Should()
            .Contain("recover another member, or restore a backup")
            .And.NotContain("recovering");
    }

    [Fact]
    public async Task CopiesOfDifferentMoments_AreRefusedWithAWayOut_ThatWorks()
    {
        var old = _members[0];
        var newest = _members[2];
        await StartAsync(old, _members[1]);
        await UntilPutAsync(old, "first");
        await UntilHistoryIsStoredAsync(old);
        await old.KillAsync();
        await ShellAsync($"cp -a {DirectoryOf(old)} copy");
        await StartAsync(old);
        for (var i = 0; i < 5; i++)
            await UntilPutAsync(old, "acknowledged");
        // Run the third member instead of the second. On connecting, the third member stores how far the first member's
        // log reaches, so it can later detect an older copy of that member's data.
        await _members[1].KillAsync();
        await StartAsync(newest);
        var (_, seen) = await GetAsync(newest);
        await KillAsync([old, newest]);
        await ShellAsync($"rm -r {DirectoryOf(old)}; mv copy {DirectoryOf(old)}");

        await StartAsync([newest, old], "opened the member");
        await old.UntilLoggedAsync("stays fenced");
        old.Process.Errors.Should().ContainAll("is an older copy", "no majority", "kvctl member recover");
        old.Process.Errors.Should().Contain("member recover\\\" for m3");
        (await RecoverAsync(newest, "--dry-run")).Errors.Should().Contain("a running member uses");
        await newest.KillAsync();

        Task<string> SumsAsync(string below) =>
            ShellAsync($"cd {DirectoryOf(newest)}/{below}; find . -type f | sort | xargs cksum");
        var before = await SumsAsync("");
        var shown = await RecoverAsync(newest, "--dry-run");
        shown.Output.Should().Match("would change: * would be restored at revision *");
        shown
            .Errors.Should()
            .MatchRegex($"other members: (m1, m2|m2, m1)\nlast entry: +term \\d+, index \\d+\nrevision: +{seen}\n");
        (await SumsAsync("")).Should().Be(before);
        (await RecoverAsync(newest)).Output.Should().MatchRegex("^changed: .*; the old data is in .*/before-");
        (await SumsAsync("before-*")).Should().Be(before);
        (await RecoverAsync(newest)).Output.Should().StartWith("unchanged: ");

        await old.Process.WaitForExitAsync(TimeSpan.FromMinutes(1));
        (await RecoverAsync(old, "--dry-run"))
            .Errors.Should()
            .ContainAll(
                "warning: this data was refused",
                "can lose acknowledged writes",
                "run \"kvctl member recover\" for"
            );
        await StartAsync([_members[1]], "opened the member");
        await StartAsync(newest);
        var (value, revision) = await GetAsync(newest);
        (value, await NamesAsync(newest)).Should().Be(("acknowledged", "m3"));
        await _members[1].UntilLoggedAsync("another cluster claims");
        await Until.TrueAsync(
            async () =>
                (
                    await _kvctl.RunAsync([.. CtlWords.At(_members[1].Endpoint), "get", "k", "--consistency=s"])
                ).Errors.Contains("no leader", StringComparison.Ordinal),
            TimeSpan.FromMinutes(1),
            TimeSpan.FromMilliseconds(200)
        );
        _members[1].Process.Errors.Should().NotContain("delete");
        revision.Should().BeGreaterThan(seen + 1_000_000_000);
        (await _kvctl.RunAsync([.. CtlWords.At(newest.Endpoint), "get", "k", $"--rev={seen}"]))
            .Errors.Should()
            .Contain("has been compacted");
        var second = await RecoverAsync(old, "--dry-run");
        second.ExitCode.Should().Be(1);
        second.Errors.Should().Contain("m3 has gone on without this member");

        // A member that `member recover` dropped from the cluster exits with code 1, unlike a regularly removed member,
        // because it may have writes that the recovered cluster lacks.
        old.Start();
        await old.Process.WaitForExitAsync(TimeSpan.FromMinutes(1));
        old.Process.ExitCode.Should().Be(1);
    }

    [Fact]
    public async Task Recover_WhileTheOthersServe_IsRefused_AndIfForced_NeverStopsThem()
    {
        var working = _members[..2];
        var recovered = _members[2];
        await StartAsync(_members);
        await recovered.TerminateAsync();
        await UntilPutAsync(working[0], "later");

        var refused = await RecoverAsync(recovered, "--command-timeout=1m");
        refused.ExitCode.Should().Be(1);
        refused.Errors.Should().Contain("the other voters are a majority").And.Contain("the cluster still serves");
        Directory.GetDirectories(DirectoryOf(recovered)).Should().ContainSingle();
        (await RecoverAsync(recovered, "--force")).Output.Should().StartWith("changed: ");

        await StartAsync(recovered);
        await Task.WhenAll(_members.Select(static member => member.UntilLoggedAsync("another cluster claims")));
        // Stop both members of the original cluster, and start only one. While it has no leader, it meets the member
        // that was forced into a cluster of its own, and must keep running.
        await KillAsync(working);
        await StartAsync([working[0]], "found no leader");
        await working[0].UntilLoggedAsync("another cluster claims");
        await StartAsync(working[1]);
        await UntilPutAsync(working[0], "still working");

        // The recovered member lists only itself, so `kvctl doctor` can learn of the original cluster only from that
        // member's metrics.
        await UntilDoctorSaysAsync(
            recovered,
            @"CRITICAL  ClusterSplit: .* the leader m3 on m3; revision \d and a leader on "
        );
        await UntilDoctorSaysAsync(
            working[0],
            @"CRITICAL  ClusterSplit: .*revision \d, \S+ \S+ and the leader m[12] on m1, m2"
        );
    }

    [Fact]
    public async Task Recover_OfTheReplicaOfASingleVoter_WarnsOfASecondCluster()
    {
        var cluster = $"m1={PeerUrlOf(_members[0])}";
        var voter = _members[0].With("--initial-cluster", cluster);
        var replicaUrl = PeerUrlOf(_members[1]);
        var replica = _members[1]
            .With("--initial-cluster", $"{cluster},m2={replicaUrl}", "--initial-cluster-state", "existing");
        await StartAsync(voter);
        await UntilSucceedsAsync(voter, "member", "add", "m2", "--peer-urls", replicaUrl, "--read-replica");
        await StartAsync(replica);
        await replica.TerminateAsync();
        await voter.TerminateAsync();

        (await RecoverAsync(replica, "--dry-run")).Errors.Should().Contain("they form a second cluster");
    }

    [Fact]
    public async Task Recover_BesideMembersThatFoundedAgain_TellsTheirHistoryFromItsOwn()
    {
        var survivor = _members[0];
        await StartAsync(_members);
        await UntilHistoryIsStoredAsync(survivor);
        await UntilPutAsync(survivor, "acknowledged");
        await survivor.TerminateAsync();
        await KillAsync(_members[1..]);
        foreach (var member in _members[1..])
            Directory.Delete(DirectoryOf(member), recursive: true);
        await StartAsync(_members[1..], "history has an ID");

        var recovery = await RecoverAsync(survivor, "--command-timeout=1m");

        recovery.Errors.Should().Contain("m2 serves another history").And.NotContain("still serves");
        await StartAsync(survivor);
        (await GetAsync(survivor)).Value.Should().Be("acknowledged");
    }

    [Fact]
    public async Task Recover_AsksWithTheMembersTlsSettings_AndRefusesIfTlsFails()
    {
        var members = ServerProcess.Cluster(Checkout.Server, _folder.Path, 3, "https", _ =>
            ["--auto-tls", "--peer-auto-tls"]
        );
        await StartAsync(members);
        await members[2].TerminateAsync();
        string[] flags = ["--dry-run", "--command-timeout=1m"];

        var withoutSettings = await RecoverAsync(members[2], flags);
        withoutSettings.ExitCode.Should().Be(1);
        withoutSettings.Errors.Should().Contain("m1 may still serve").And.NotContain("not serving");
        (await RecoverAsync(members[2], [.. flags, "--force"])).ExitCode.Should().Be(0);

        await File.WriteAllLinesAsync(
            _folder.Combine("kvstore.env"),
            [$"ETCD_DATA_DIR={DirectoryOf(members[2])}", "ETCD_PEER_AUTO_TLS=true"],
            TestContext.Current.CancellationToken
        );
        var withSettings = await _kvctl.RunAsync(["member", "recover", "--config-dir", _folder.Path, .. flags]);
        withSettings.ExitCode.Should().Be(1);
        withSettings.Errors.Should().Contain("the cluster still serves");
    }

    [Fact]
    public async Task Recover_OnAFullDisk_ShowsTheDataInADryRun_AndRefusesBeforeItBegins()
    {
        var mounting = await ChildProcess.RunAsync("unshare", ["-rm", "mount", "-t", "tmpfs", "none", _folder.Path]);
        Assert.SkipUnless(mounting.ExitCode == 0, "needs user namespaces");
        await StartAsync(_members);
        await UntilPutAsync(_members[0], "acknowledged");
        var (_, revision) = await GetAsync(_members[0]);
        await KillAsync(_members);

        var said = await ShellAsync(
            $"""
            mkdir full; exec unshare -rm bash -ec '
            mount -t tmpfs -o size=8m none full; cp -r --sparse=always {DirectoryOf(_members[0])} full/data
            cat /dev/zero >full/filler || true
            {Checkout.Ctl} member recover --data-dir full/data --dry-run
            {Checkout.Ctl} member recover --data-dir full/data || ls full/data' 2>&1
            """
        );
        said.Should().MatchRegex($"revision: +{revision}\n").And.Contain("would change: ");
        said.Should().MatchRegex("Error: the recovery needs about .* of free space").And.EndWith("\nmember\n");
    }

    [Fact]
    public async Task Recover_WithoutABump_KeepsAllThatClientsCanSee_AndNewMembersJoin()
    {
        await StartAsync(_members);
        var member = _members[0];
        await UntilPutAsync(member, "compacted");
        var at = string.Join(' ', [Checkout.Ctl, .. CtlWords.At(member.Endpoint)]);
        await ShellAsync(
            $"""
            {at} put k old; {at} put k new --lease $({at} lease grant 600 | cut -d' ' -f2); {at} put gone 1; {at} del gone; {at} compaction --physical 3
            {at} role add reader; {at} role grant-permission reader read k; {at} user add alice:wonder; {at} user grant-role alice reader
            {at} limit set /team/ --keys 5
            """
        );
        var state = $"""
            {at} get k --rev 3; {at} get k -w fields | grep -E 'Revision|Lease'; {at} lease list; {at} endpoint hashkv; {at} user get alice --detail; {at} limit list
            {at} auth status
            """;
        var before = await ShellAsync(state);
        await KillAsync(_members);

        (await RecoverAsync(member, "--bump-revision", "9223372036854775807"))
            .Errors.Should()
            .Contain("cannot be raised that far");
        (await RecoverAsync(member, "--bump-revision", "0")).Output.Should().StartWith("changed: ");
        await StartAsync(member);
        (await ShellAsync(state)).Should().Be(before);
        (await GetAsync((await AddOthersAsync(member))[1])).Value.Should().Be("new");
    }

    private static Task KillAsync(ServerProcess[] members) =>
        Task.WhenAll(members.Select(static member => member.KillAsync()));

    private static Task UntilSucceedsAsync(ServerProcess member, params string[] words) =>
        Until.TrueAsync(
            async () => (await _kvctl.RunAsync([.. CtlWords.At(member.Endpoint), .. words])).ExitCode == 0,
            TimeSpan.FromMinutes(1),
            TimeSpan.FromMilliseconds(200)
        );

    private static Task UntilDoctorSaysAsync(ServerProcess member, string pattern) =>
        Until.TrueAsync(
            async () =>
                Regex.IsMatch((await _kvctl.RunAsync([.. CtlWords.At(member.Endpoint), "doctor"])).Output, pattern),
            TimeSpan.FromMinutes(2),
            TimeSpan.FromMilliseconds(200)
        );

    /// <summary>
    /// A new cluster takes writes before its history has an ID. Without that ID in the member's identity file,
    /// `member recover` takes every peer that serves for a member of the same history.
    /// </summary>
    private static Task UntilHistoryIsStoredAsync(ServerProcess member)
    {
        var identity = new IdentityFile(new OsFileSystem(), new NodeOptions { DataDirectory = DirectoryOf(member) });
        return Until.TrueAsync(() => identity.Read() is { History: not 0 });
    }

    private static Task UntilPutAsync(ServerProcess member, string value) =>
        UntilSucceedsAsync(member, "put", "k", value);

    private static async Task<(string Value, long Revision)> GetAsync(ServerProcess member)
    {
        using var channel = new GrpcChannel("http://" + member.Endpoint, new GrpcChannelOptions());
        var answer = await channel.GetAsync("k");
        return (answer.Kvs.Single().Value.ToStringUtf8(), answer.Header.Revision);
    }

    private static async Task<string> NamesAsync(ServerProcess member)
    {
        using var listed = JsonDocument.Parse(
            (await _kvctl.RunAsync([.. CtlWords.At(member.Endpoint), "member", "list", "-w", "json"])).Output
        );
        return string.Join(
            ' ',
            listed
                .RootElement.GetProperty("members")
                .EnumerateArray()
                .Select(static one => one.GetProperty("name").GetString())
                .Order(StringComparer.Ordinal)
        );
    }

    private static Task<ProcessResult> RecoverAsync(ServerProcess member, params string[] flags) =>
        _kvctl.RunAsync(["member", "recover", "--data-dir", DirectoryOf(member), .. flags]);

    private static string PeerUrlOf(ServerProcess member) =>
        FormattableString.Invariant($"http://127.0.0.1:{member.PeerPort}");

    private static string DirectoryOf(ServerProcess member) =>
        member.Arguments.SkipWhile(static word => word != "--data-dir").ElementAt(1);

    private Task<ServerProcess[]> StartAsync(params ServerProcess[] members) =>
        StartAsync(members, "ready to serve client requests");

    private async Task<ServerProcess[]> StartAsync(ServerProcess[] members, string untilLogged)
    {
        _started.UnionWith(members);
        Array.ForEach(members, static member => member.Start());
        await Task.WhenAll(members.Select(member => member.UntilLoggedAsync(untilLogged)));
        return members;
    }

    /// <summary>
    /// Wipes the second and third members, adds them to the cluster of <c>first</c>, and starts them.
    /// </summary>
    private async Task<ServerProcess[]> AddOthersAsync(ServerProcess first)
    {
        var joined = new List<ServerProcess>();
        foreach (var member in _members[1..])
        {
            Directory.Delete(DirectoryOf(member), recursive: true);
            await UntilSucceedsAsync(first, "member", "add", member.Name, "--peer-urls", PeerUrlOf(member));
            var cluster = string.Join(
                ',',
                _members.Take(joined.Count + 2).Select(static one => $"{one.Name}={PeerUrlOf(one)}")
            );
            joined.AddRange(
                await StartAsync(member.With("--initial-cluster", cluster, "--initial-cluster-state", "existing"))
            );
        }

        return [.. joined];
    }

    private async Task<string> ShellAsync(string commands)
    {
        var result = await ChildProcess.RunAsync("bash", ["-ec", $"cd '{_folder.Path}'\n{commands}"]);
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }
}
