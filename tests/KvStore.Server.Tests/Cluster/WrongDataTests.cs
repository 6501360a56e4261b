using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests real members whose directories are emptied, copied or restored, and the last survivor of a cluster (C8, C11,
/// C15 in testing/failures.md).
/// </summary>
[Trait("Tier", "e2e")]
public sealed class WrongDataTests : IDisposable
{
    private const string HasHistory = "the cluster's history has an ID";

    private static readonly RangeRequest _serializable = new()
    {
        Key = ByteString.CopyFromUtf8("k"),
        Serializable = true,
    };

    private readonly TestFolder _folder = new();
    private readonly ServerProcess[] _members;

    public WrongDataTests() =>
        _members = ServerProcess.Cluster(Checkout.Server, _folder.Path, 3, "http", _ =>
            ["--heartbeat-interval", "50", "--election-timeout", "500", "--strict-reconfig-check=false"]
        );

    public void Dispose()
    {
        foreach (var member in _members)
            member.Dispose();
        _folder.Dispose();
    }

    /// <summary>
    /// Only two members have the write, and one of them is emptied. If the emptied member could vote for the member
    /// that lacks the write, the write would be lost.
    /// </summary>
    [Fact]
    public async Task EmptiedMember_ThatStartsBeforeTheOthers_StopsAndNoWriteIsLost()
    {
        var emptied = _members[0];
        var behind = _members[1];
        var holder = _members[2];
        await StartAsync(emptied, behind);
        await behind.KillAsync();
        await StartAsync(holder);
        await PutAsync(holder, "acknowledged");
        await KillAsync(emptied, holder);
        Directory.Delete(DirectoryOf(emptied), recursive: true);

        emptied.Start();
        await emptied.UntilLoggedAsync("opened the member");
        behind.Start();
        await AssertStopsAsync(emptied, "has already been bootstrapped with another data directory");
        await behind.KillAsync();
        await AssertFencedAsync(emptied, "has already been bootstrapped with another data directory");
        behind.Start();
        await StartAsync(holder);
        await behind.UntilReadyAsync();
        (await GetAsync(behind)).Should().Be("acknowledged");

        await KillAsync(behind, holder);
        using var forced = emptied.With("--force-new-cluster");
        await StartAsync(forced);
    }

    [Fact]
    public async Task OlderCopyOfADirectory_StaysFencedWithoutItsObjector_UntilItIsTrusted()
    {
        var copied = _members[0];
        var other = _members[1];
        await StartAsync(copied, other);
        await copied.KillAsync();
        var copy = _folder.Combine("copy");
        (await ChildProcess.RunAsync("cp", ["-a", DirectoryOf(copied), copy])).ExitCode.Should().Be(0);
        await StartAsync(copied);
        for (var i = 0; i < 5; i++)
            await PutAsync(copied, "acknowledged");
        // Run the third member instead of the second. On connecting, the third member stores how far the first member's
        // log reaches, so it can later detect an older copy of that member's data.
        await other.KillAsync();
        await StartAsync(_members[2]);
        await KillAsync(copied, _members[2]);
        Directory.Delete(DirectoryOf(copied), recursive: true);
        Directory.Move(copy, DirectoryOf(copied));

        copied.Start();
        _members[2].Start();
        await AssertStopsAsync(copied, "is an older copy that lacks acknowledged entries");

        await _members[2].KillAsync();
        await AssertFencedAsync(copied, "is an older copy that lacks acknowledged entries");
        var check = await ChildProcess.RunAsync(Checkout.Server, ["check", .. copied.Arguments]);
        check.Output.Should().Contain("the directory is fenced");
        var shown = await CtlAt(copied).RunAsync("member", "trust", "--data-dir", DirectoryOf(copied), "--dry-run");
        shown.ExitCode.Should().Be(0);
        shown.Errors.Should().Contain("run \"kvctl member recover\" for");
        await AssertFencedAsync(copied, "is an older copy that lacks acknowledged entries");
        await CtlAt(copied).SucceedAsync("member", "trust", "--data-dir", DirectoryOf(copied));
        copied.Start();
        await copied.UntilLoggedAsync("opened the client ports");
    }

    [Fact]
    public async Task Machines_RevertedInTurn_WaitForTheLast_AndThenServe()
    {
        var last = _members[2];
        await StartAsync(_members);
        foreach (var member in _members)
            await member.UntilKnownAsync(peers: 2, () => PutAsync(member, "of the snapshot"));
        await KillAsync(_members);
        await Task.WhenAll(_members.Select(CopyAsync));
        await StartAsync(_members);
        await PutAsync(last, "later");
        var end = (await StatusAsync(last)).RaftIndex;
        foreach (var file in _members.Select(IdentityOf))
            await Until.TrueAsync(() => file.Read()!.Others.All(other => other.Applied >= end));
        foreach (var member in _members[..2])
        {
            await member.KillAsync();
            RevertToCopy(member);
            await AssertFencedAsync(member, "stays fenced");
        }

        await last.KillAsync();
        await SuperviseAsync(_members[..2], until: "so start them: m3.");
        RevertToCopy(last);
        last.Start();
        await SuperviseAsync(_members, until: "ready to serve");

        (await GetAsync(_members[0])).Should().Be("of the snapshot");
    }

    [Theory]
    [InlineData("emptied")]
    [InlineData("older copy")]
    [InlineData("restored by etcdutl")]
    public async Task FirstMember_WhoseGrownClusterStops_StaysFencedUnlessItWasRestored(string directory)
    {
        var entries = FlagOf(_members[0], "--initial-cluster").Split(',');
        using var first = _members[0].With("--initial-cluster", entries[0]);
        using var second = _members[1]
            .With($"--initial-cluster={entries[0]},{entries[1]}", "--initial-cluster-state=existing");
        using var third = _members[2].With("--initial-cluster-state=existing");
        await StartAsync(first);
        await PutAsync(first, "backup");
        var backup = _folder.Combine("backup.db");
        await CtlAt(first).SucceedAsync("snapshot", "save", backup);
        await first.TerminateAsync();
        await CopyAsync(first);
        // The copy is then like an emptied directory that a client has used: it has the same IDs, but another history.
        if (directory == "emptied")
            Directory.Delete(DirectoryOf(first), recursive: true);
        await StartAsync(first);
        foreach (var added in new[] { second, third })
        {
            var url = FlagOf(added, "--initial-advertise-peer-urls");
            // A busy machine may cause an election, so the command is retried.
            await Until.ResultAsync(
                () => CtlAt(first).RunAsync("member", "add", added.Name, "--peer-urls", url),
                static result => result.ExitCode == 0 || result.Errors.Contains("exists", StringComparison.Ordinal)
            );
            await StartAsync(added);
        }

        var end = (await StatusAsync(first)).RaftIndex;
        await Until.TrueAsync(() => IdentityOf(second).Read()!.Others.All(other => other.Applied >= end));
        await first.TerminateAsync();
        await PutAsync(second, "later");
        RevertToCopy(first);
        if (directory == "restored by etcdutl")
            await RestoreWithEtcdutlAsync(first, backup, cluster: entries[0]);
        first.Start();
        await first.Process.WaitForExitAsync(Timeouts.Usual);
        first.Process.Errors.Should().Contain("stays fenced");

        // One peer has raised the fence. At the next start, the other objects too.
        await AssertFencedAsync(first, "stays fenced");
        await second.KillAsync();
        await Until.ResultAsync(() => StatusAsync(third), static status => status.Leader == 0);
        await AssertFencedAsync(first, "stays fenced");

        await third.KillAsync();
        if (directory != "restored by etcdutl")
        {
            await AssertFencedAsync(first, "stays fenced");
        }
        else
        {
            await StartAsync(first);
            (await GetAsync(first)).Should().Be("backup");
        }
    }

    [Fact]
    public async Task Members_RebuiltInPlaceWithANewToken_WaitForTheLast_AndThenFound()
    {
        using var first = _members[0].With("--initial-cluster-token=new");
        using var second = _members[1].With("--initial-cluster-token=new");
        using var third = _members[2].With("--initial-cluster-token=new");
        ServerProcess[] rebuilt = [first, second, third];
        await StartAsync(_members);
        foreach (var (old, member) in _members.Zip(rebuilt))
        {
            await old.KillAsync();
            Directory.Delete(DirectoryOf(old), recursive: true);
            member.Start();
            if (member != third)
                await member.UntilLoggedAsync("waits: cluster ID mismatch");
        }

        await Task.WhenAll(rebuilt.Select(static member => member.UntilReadyAsync()));
        await PutAsync(first, "new");
        (await GetAsync(third)).Should().Be("new");
    }

    /// <summary>Both branches begin with an election on the same data, so they usually have the same term.</summary>
    [Fact]
    public async Task Member_ThatOlderCopiesHaveOvertaken_KeepsItsData_AndTheCopiesServe()
    {
        var sound = _members[0];
        var copied = _members[1..];
        await StartAsync(_members);
        foreach (var member in _members)
            await member.UntilKnownAsync(peers: 2, () => PutAsync(member, "common"));
        await KillAsync(_members);
        await Task.WhenAll(copied.Select(CopyAsync));
        await StartAsync(_members);
        await PutAsync(sound, "acknowledged");
        await UntilLeaderIsStoredAsync(sound);
        var end = (await StatusAsync(sound)).RaftIndex;
        await KillAsync(_members);
        Array.ForEach(copied, RevertToCopy);

        await StartAsync(copied);
        while ((await StatusAsync(copied[0])).RaftIndex < end + 20)
            await PutAsync(copied[0], "of the copies");
        await Task.WhenAll(copied.Select(UntilLeaderIsStoredAsync));
        await KillAsync(copied);
        await StartAsync(copied);

        await AssertFencedAsync(sound, "(a majority has run on older copies");
        (await GetAsync(copied[0])).Should().Be("of the copies");
        var diagnosis = await Until.ResultAsync(
            () => CtlAt(copied[0]).RunAsync("doctor"),
            static doctor => doctor.Output.Contains("MemberDown", StringComparison.Ordinal)
        );
        diagnosis.Output.Should().Match($"*ClusterSplit: The members' logs have diverged*differs from {sound.Name}*");
        diagnosis.Output.Should().NotContain("member remove");
        await KillAsync(copied);
        await AssertFencedAsync(sound, "(a majority has run on older copies");
        await CtlAt(sound).SucceedAsync("member", "recover", "--data-dir", DirectoryOf(sound));
        await StartAsync(sound);
        (await GetAsync(sound)).Should().Be("acknowledged");
    }

    [Fact]
    public async Task EmptyDirectory_StaysFencedWithoutItsObjector_UntilItsDataIsBackOrRestored()
    {
        var emptied = _members[1];
        var data = Path.Combine(DirectoryOf(emptied), "member");
        var away = _folder.Combine("away");
        var backup = _folder.Combine("backup.db");
        await StartAsync(_members);
        foreach (var member in _members[1..])
            await member.UntilKnownAsync(peers: 2, () => PutAsync(member, "acknowledged"));
        await CtlAt(emptied).SucceedAsync("snapshot", "save", backup);
        await KillAsync(_members[1..]);
        Directory.Move(data, away);
        Directory.Delete(DirectoryOf(_members[2]), recursive: true);
        foreach (var member in _members[1..])
            await AssertFencedAsync(member, "its data is gone");

        await _members[0].KillAsync();
        await AssertFencedAsync(emptied, "its data is gone");

        Directory.Move(away, data);
        await StartAsync(_members[..2]);
        (await GetAsync(emptied)).Should().Be("acknowledged");
        Directory.GetFiles(DirectoryOf(emptied)).Should().BeEmpty();
        await RestoreAsync(_members[2], backup);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task FencedMember_ThatIsRemoved_ExitsWithZero_AndStaysFenced(bool hasLog)
    {
        var removed = _members[2];
        await StartAsync(_members);
        await removed.UntilKnownAsync(peers: 2, () => PutAsync(removed, "v"));
        var id = (await StatusAsync(removed)).Header.MemberId;
        await removed.TerminateAsync();
        if (hasLog)
            File.Delete(Path.Combine(DirectoryOf(removed), "member/identity"));
        else
            Directory.Delete(DirectoryOf(removed), recursive: true);
        await AssertFencedAsync(removed, "has already been bootstrapped");
        await RemoveAsync(id);

        await AssertRemovedAsync(removed);
        await KillAsync(_members[..2]);
        if (hasLog)
            await AssertRemovedAsync(removed);
        else
            await AssertFencedAsync(removed, "has already been bootstrapped");
    }

    [Fact]
    public async Task Removal_HeardFromAPeer_HoldsWithoutThePeers_UntilANewClusterIsForced()
    {
        var removed = _members[2];
        await StartAsync(_members);
        await removed.UntilKnownAsync(peers: 2, () => PutAsync(removed, "kept"));
        var id = (await StatusAsync(removed)).Header.MemberId;
        await removed.TerminateAsync();
        await RemoveAsync(id);
        removed.Start();
        await removed.Process.WaitForExitAsync(Timeouts.Usual);
        removed.Process.Errors.Should().Contain(Remedies.AfterRemoval);
        await KillAsync(_members[..2]);

        await AssertRemovedAsync(removed);

        using var forced = removed.With("--force-new-cluster");
        await StartAsync(forced);
        (await GetAsync(forced)).Should().Be("kept");
    }

    [Fact]
    public async Task Members_EmptiedOneByOne_FoundAgainOnceAllAnswer()
    {
        await StartAsync(_members);
        foreach (var member in _members[..2])
            await member.UntilKnownAsync(peers: 2, () => PutAsync(member, "old"));
        foreach (var member in _members)
        {
            await member.KillAsync();
            Directory.Delete(DirectoryOf(member), recursive: true);
            if (member != _members[2])
                await AssertFencedAsync(member, "its data is gone");
        }

        _members[2].Start();
        await _members[2].UntilLoggedAsync("no quorum");
        _members[0].Start();
        await _members[0].UntilLoggedAsync("these may have data, so start them: m2");
        await StartAsync(_members[1]);
        await _members[0].UntilReadyAsync();
    }

    [Fact]
    public async Task Founder_BesideAnotherCluster_IsFenced_UntilItIsAddedOrTrusted()
    {
        var entries = FlagOf(_members[0], "--initial-cluster").Split(',');
        using var running = _members[0].With("--initial-cluster", entries[0]);
        await StartAsync(running);
        await PutAsync(running, "acknowledged");
        foreach (var member in _members[1..])
            await AssertWaitsAndKillAsync(member, "cluster ID mismatch: m1 at");

        await CtlAt(running)
            .SucceedAsync("member", "add", "m2", "--peer-urls", FlagOf(_members[1], "--initial-advertise-peer-urls"));
        using var added = _members[1]
            .With($"--initial-cluster={entries[0]},{entries[1]}", "--initial-cluster-state=existing");
        await StartAsync(added);
        (await GetAsync(added)).Should().Be("acknowledged");

        await KillAsync(running, added);
        await AssertWaitsAndKillAsync(_members[2], "cluster ID mismatch: m1 at");
        await CtlAt(_members[2]).SucceedAsync("member", "trust", "--data-dir", DirectoryOf(_members[2]));
        _members[2].Start();
        await _members[2].UntilLoggedAsync("opened the member");
    }

    [Fact]
    public async Task Founder_ThatMetAStranger_DoesNotWaitForTheStrangersPeers()
    {
        var entries = FlagOf(_members[0], "--initial-cluster").Split(',');
        var foreign = $"--initial-cluster={entries[0]},{entries[1]}";
        var own = $"--initial-cluster={entries[0]},{entries[2]}";
        using var stranger = _members[0].With(foreign);
        using var strangersPeer = _members[1].With(foreign);
        using var founder = _members[2].With(own);
        await StartAsync(stranger, strangersPeer);
        await PutAsync(stranger, "foreign");
        await AssertWaitsAndKillAsync(founder, "cluster ID mismatch: m1 at");

        await KillAsync(stranger, strangersPeer);
        Directory.Delete(DirectoryOf(stranger), recursive: true);
        using var cofounder = _members[0].With(own);
        cofounder.Start();
        await cofounder.UntilLoggedAsync("no quorum");
        await StartAsync(founder);

        await PutAsync(founder, "own");
        (await GetAsync(founder)).Should().Be("own");
    }

    [Theory]
    [InlineData("m4")]
    [InlineData("m3")]
    public async Task Clone_IsFenced_UntilTheClusterMovesTheMemberToIt(string name)
    {
        var original = _members[2];
        var copy = _folder.Combine("copy");
        var ports = FreePorts.Take(2);
        var url = $"http://127.0.0.1:{ports[0]}";
        using var clone = original.With(
            $"--name={name}",
            // A member started on a copied directory waits one election timeout for the original member to answer.
            "--election-timeout=30000",
            $"--data-dir={copy}",
            $"--listen-peer-urls={url}",
            $"--initial-advertise-peer-urls={url}",
            $"--listen-client-urls=http://127.0.0.1:{ports[1]}"
        );
        await StartAsync(_members);
        var id = (await StatusAsync(original)).Header.MemberId;
        // Stop all members before copying one member's directory. That member then restarts without a majority, so its
        // log cannot get ahead of the copy.
        await KillAsync(_members);
        (await ChildProcess.RunAsync("cp", ["-a", DirectoryOf(original), copy])).ExitCode.Should().Be(0);
        original.Start();
        await original.UntilLoggedAsync("opened the client ports");

        await AssertFencedAsync(clone, "(m3), which runs at");
        await original.KillAsync();
        await AssertFencedAsync(clone, "(m3), which runs at");

        await StartAsync(_members[..2]);
        await CtlAt(_members[0]).SucceedAsync("member", "update", $"{id:x}", "--peer-urls", url);
        await StartAsync(clone);
    }

    [Fact]
    public async Task DirectoryOfAnotherMember_StopsBesideAPeer_AndStillServesItsOwner()
    {
        await StartAsync(_members[..2]);
        await PutAsync(_members[0], "v");
        await _members[0].KillAsync();
        Directory.Move(DirectoryOf(_members[0]), DirectoryOf(_members[2]));
        await AssertFencedAsync(_members[2], "(m1), but the flags describe member");

        Directory.Move(DirectoryOf(_members[2]), DirectoryOf(_members[0]));
        await StartAsync(_members[0]);
        (await GetAsync(_members[0])).Should().Be("v");
    }

    [Fact]
    public async Task RestoredCluster_WithTheOldIds_KeepsAMemberWithTheOldDataOut()
    {
        var old = _members[2];
        await StartAsync(_members);
        await PutAsync(old, "backup");
        var backup = _folder.Combine("backup.db");
        await CtlAt(old).SucceedAsync("snapshot", "save", backup);
        await PutAsync(old, "later");
        await PutAsync(old, "later");
        await KillAsync(_members);
        foreach (var member in _members[..2])
        {
            Directory.Delete(DirectoryOf(member), recursive: true);
            await RestoreAsync(member, backup);
        }

        await StartAsync(_members[..2]);
        old.Start();
        foreach (var restored in _members[..2])
        {
            await restored.UntilLoggedAsync(HasHistory);
            await old.UntilLoggedAsync(
                $"history mismatch: member {(await StatusAsync(restored)).Header.MemberId:x} has"
            );
        }

        await old.UntilLoggedAsync("opened the client ports");
        (await StatusAsync(old)).Header.ClusterId.Should().Be((await StatusAsync(_members[0])).Header.ClusterId);
        await AssertServesNoKeysAsync(old);
        (await GetAsync(_members[0])).Should().Be("backup");
    }

    [Fact]
    public async Task RestoredMember_WhoseVotersAreOfAnotherCluster_ServesSnapshotsButNoKeys()
    {
        var restored = _members[2];
        await StartAsync(_members[..2]);
        var backup = _folder.Combine("backup.db");
        await CtlAt(_members[0]).SucceedAsync("snapshot", "save", backup);
        await RestoreAsync(restored, backup, "--initial-cluster-token", "restored");
        restored.Start();
        await restored.UntilLoggedAsync("opened the client ports");

        var status = await StatusAsync(restored);
        status.Errors.Should().Equal("etcdserver: no leader");
        (status.Header.RaftTerm, status.RaftTerm).Should().Be((1, 1), "no cluster has reached its term from the clock");
        await CtlAt(restored).SucceedAsync("snapshot", "save", _folder.Combine("last.db"));
        await AssertServesNoKeysAsync(restored);
    }

    [Fact]
    public async Task Survivor_RestartedWithoutAMajority_AnswersWhatDisasterRecoveryNeeds()
    {
        var survivor = _members[0];
        await StartAsync(_members[..2]);
        // Put twice, because the commit index that covers the first put reaches the disk only with the second put.
        await PutAsync(survivor, "kept");
        await PutAsync(survivor, "kept");
        await KillAsync(_members[..2]);
        survivor.Start();
        await survivor.UntilLoggedAsync("opened the client ports");

        (await StatusAsync(survivor)).Errors.Should().Equal("etcdserver: no leader");
        using var channel = Connect(survivor);
        (await channel.UnaryAsync(GrpcPaths.Range, _serializable, RangeResponse.Parser))
            .Kvs.Single()
            .Value.ToStringUtf8()
            .Should()
            .Be("kept");
        (await channel.UnaryAsync(GrpcPaths.MemberList, new MemberListRequest(), MemberListResponse.Parser))
            .Members.Should()
            .HaveCount(3);
        (await channel.UnaryAsync(GrpcPaths.HashKv, new HashKVRequest(), HashKVResponse.Parser))
            .HashRevision.Should()
            .BeGreaterThan(1);
        await CtlAt(survivor).SucceedAsync("snapshot", "save", _folder.Combine("last.db"));
        survivor.Process.Errors.Should().NotContain("ready to serve");

        await StartAsync(_members[1]);
        await survivor.UntilReadyAsync();
    }

    [Fact]
    public async Task Leader_ThatTheAlarmCorruptNames_HandsOver()
    {
        await StartAsync(_members[..2]);
        await PutAsync(_members[0], "v");
        var named = (await StatusAsync(_members[0])).Leader;
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = named,
            Alarm = AlarmType.Corrupt,
        };
        using var channel = Connect(_members[0]);
        await channel.UnaryAsync(
            GrpcPaths.Alarm,
            alarm,
            AlarmResponse.Parser,
            new CallOptions { Repeat = RepeatRule.IfUnavailable }
        );
        var leader = await Until.ResultAsync(
            async () => (await StatusAsync(_members[0])).Leader,
            id => id != named && id != 0,
            Timeouts.Usual,
            interval: TimeSpan.FromMilliseconds(20)
        );

        leader.Should().NotBe(named);
    }

    /// <summary>
    /// Removes a member. An election can lose the request or its answer, so the request is repeated. The put ensures
    /// that the second member has applied the removal, too.
    /// </summary>
    private async Task RemoveAsync(ulong id)
    {
        await Until.ResultAsync(
            () => CtlAt(_members[0]).RunAsync("member", "remove", $"{id:x}"),
            static result =>
                result.ExitCode == 0 || result.Errors.Contains("member not found", StringComparison.Ordinal)
        );
        await PutAsync(_members[1], "v");
    }

    private static async Task StartAsync(params ServerProcess[] members)
    {
        foreach (var member in members)
            member.Start();
        foreach (var member in members)
            await member.UntilReadyAsync();
    }

    /// <summary>Restarts each member that has exited, until all have logged the text.</summary>
    private static Task SuperviseAsync(ServerProcess[] members, string until) =>
        Until.TrueAsync(() =>
        {
            foreach (var member in members.Where(static member => member.Process.HasExited))
                member.Start();
            return members.All(member => member.Process.Errors.Contains(until, StringComparison.Ordinal));
        });

    /// <summary>Waits until the member's identity file names the leader of its present term, or a later one.</summary>
    private static async Task UntilLeaderIsStoredAsync(ServerProcess member)
    {
        var term = (await StatusAsync(member)).RaftTerm;
        var file = IdentityOf(member);
        await Until.TrueAsync(() => file.Read()!.Lineage is [.., { LeaderRun: not 0 } last] && last.Term >= term);
    }

    private static IdentityFile IdentityOf(ServerProcess member) =>
        new(new OsFileSystem(), new NodeOptions { DataDirectory = DirectoryOf(member) });

    private static Task KillAsync(params ServerProcess[] members) =>
        Task.WhenAll(members.Select(member => member.KillAsync()));

    private static async Task AssertFencedAsync(ServerProcess member, string reason)
    {
        member.Start();
        await AssertStopsAsync(member, reason);
        member.Process.Errors.Should().Contain("kvctl member trust --data-dir");
    }

    private static async Task AssertWaitsAndKillAsync(ServerProcess member, string reason)
    {
        member.Start();
        await member.UntilLoggedAsync("the member has no data and waits");
        await member.KillAsync();
        member
            .Process.Errors.Should()
            .ContainAll(reason, "kvctl member trust --data-dir")
            .And.NotContain("opened the member");
    }

    private static async Task CopyAsync(ServerProcess member)
    {
        var directory = DirectoryOf(member);
        (await ChildProcess.RunAsync("cp", ["-a", directory, directory + ".copy"])).ExitCode.Should().Be(0);
    }

    private static void RevertToCopy(ServerProcess member)
    {
        Directory.Delete(DirectoryOf(member), recursive: true);
        Directory.Move(DirectoryOf(member) + ".copy", DirectoryOf(member));
    }

    private static async Task AssertRemovedAsync(ServerProcess member)
    {
        member.Start();
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(0);
        member.Process.Errors.Should().Contain("permanently removed").And.NotContain("opened the member");
        // The line about the last run quotes that run's refusal.
        var ofThisRun = member
            .Process.Errors.Split('\n')
            .Where(static line => !line.Contains("the last run ended", StringComparison.Ordinal));
        ofThisRun.Should().NotContainMatch("*member trust*");
    }

    private static async Task AssertStopsAsync(ServerProcess member, string reason)
    {
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(1);
        member.Process.Errors.Should().Contain(reason).And.NotContain("ready to serve");
    }

    private static async Task AssertServesNoKeysAsync(ServerProcess member)
    {
        using var channel = Connect(member);
        (
            await Awaiting(() => channel.UnaryAsync(GrpcPaths.Range, _serializable, RangeResponse.Parser))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).WithMessage("etcdserver: no leader");
    }

    private static Task<string> RestoreAsync(ServerProcess member, string backup, params string[] flags) =>
        CtlAt(member)
            .SucceedAsync([
                "snapshot",
                "restore",
                backup,
                "--data-dir",
                DirectoryOf(member),
                "--name",
                member.Name,
                "--initial-cluster",
                FlagOf(member, "--initial-cluster"),
                "--initial-advertise-peer-urls",
                FlagOf(member, "--initial-advertise-peer-urls"),
                .. flags,
            ]);

    private static async Task RestoreWithEtcdutlAsync(ServerProcess member, string backup, string cluster)
    {
        Directory.Delete(DirectoryOf(member), recursive: true);
        var etcdutl = Path.Combine(Path.GetDirectoryName(Checkout.Etcdctl)!, "etcdutl");
        string[] flags =
        [
            $"--data-dir={DirectoryOf(member)}",
            $"--name={member.Name}",
            $"--initial-cluster={cluster}",
            $"--initial-advertise-peer-urls={FlagOf(member, "--initial-advertise-peer-urls")}",
        ];
        var restored = await ChildProcess.RunAsync(etcdutl, ["snapshot", "restore", backup, .. flags]);
        restored.ExitCode.Should().Be(0, restored.Errors);
    }

    private static GrpcChannel Connect(ServerProcess member) =>
        new("http://" + member.Endpoint, new GrpcChannelOptions { ConnectTimeout = Timeouts.Usual });

    /// <summary>A busy machine may cause an election, so the put is retried.</summary>
    private static async Task PutAsync(ServerProcess member, string value)
    {
        using var channel = Connect(member);
        var put = new PutRequest { Key = _serializable.Key, Value = ByteString.CopyFromUtf8(value) };
        await channel.UnaryAsync(
            GrpcPaths.Put,
            put,
            PutResponse.Parser,
            new CallOptions { Repeat = RepeatRule.IfUnavailable }
        );
    }

    private static async Task<string> GetAsync(ServerProcess member)
    {
        using var channel = Connect(member);
        var range = new RangeRequest { Key = _serializable.Key };
        var answer = await channel.UnaryAsync(
            GrpcPaths.Range,
            range,
            RangeResponse.Parser,
            new CallOptions { Repeat = RepeatRule.IfUnavailable }
        );
        return answer.Kvs.Single().Value.ToStringUtf8();
    }

    private static async Task<StatusResponse> StatusAsync(ServerProcess member)
    {
        using var channel = Connect(member);
        return await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
    }

    private static Kvctl CtlAt(ServerProcess member) => Kvctl.At(member.Endpoint);

    private static string FlagOf(ServerProcess member, string flag) =>
        member.Arguments.SkipWhile(word => word != flag).ElementAt(1);

    private static string DirectoryOf(ServerProcess member) => FlagOf(member, "--data-dir");
}
