using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Testing;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api.Tests;

/// <summary>
/// Runs three members with real state machines. A test gives each member its own data. Then all members apply the
/// proposals of the first member, which is the leader.
/// </summary>
public sealed class MemberComparisonTests : IAsyncLifetime
{
    private static readonly MemberId[] _ids = [new(0xA), new(0xB), new(0xC)];
    private readonly RecordingLogger _log = new();
    private readonly List<string> _methods = [];
    private ApiHost[] _hosts = [];
    private MemberId _away;

    private ApiHost Leader => _hosts[0];

    private IEnumerable<LogLine> Found => _log.With("raised the CORRUPT alarm");

    private IEnumerable<string> Aligned =>
        _log.With("different hashes").SelectMany(static line => (IEnumerable<string>)line["users"]!);

    public async ValueTask InitializeAsync()
    {
        var options = new ApiOptions { Time = TimeProvider.System, Logger = _log };
        _hosts = await Task.WhenAll(ApiHost.StartAsync(options), ApiHost.StartAsync(), ApiHost.StartAsync());
        foreach (var (host, id) in _hosts.Zip(_ids))
            host.Member.Status = host.Member.Status with
            {
                Self = id,
                Members = [.. _ids.Select(static member => new StateMachine.Member { Id = member })],
            };
        Leader.Peers.AnswerRequest = async (to, method, request) =>
        {
            _methods.Add(method);
            return to == _away
                ? throw new GrpcException(StatusCode.Unavailable, "away")
                : await _hosts[Array.IndexOf(_ids, to)].Services.PeerCalls.AnswerAsync(method, request);
        };
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var host in _hosts)
            await host.DisposeAsync();
    }

    [Theory]
    [InlineData("a b c", "a")]
    [InlineData("a b b", "b")]
    [InlineData("a a c", "a")]
    public async Task Passwords_ThatAloneDiffer_BecomeTheMajoritysOrElseTheLeaders(string hashes, string expected)
    {
        Each((member, i) => AddUsers(member, ("alice", hashes.Split(' ')[i]), ("bob", "same")));
        await CheckAsync();
        Found.Should().BeEmpty();
        Aligned.Should().Equal("alice");
        Hashes("alice").Should().Equal(expected, expected, expected);
        _hosts.Select(static host => host.Member.Auth.Revision.Value).Should().Equal(3, 3, 3);
    }

    /// <summary>
    /// While the second voter is away, no majority of voters can confirm that the learner's data is wrong.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Learner_ThatDiffers_RaisesNoAlarm_AndIsToldIfAMajorityAgrees(bool isVoterAway)
    {
        Leader.Member.Status = Leader.Member.Status with
        {
            Members = [.. _ids.Select(static id => new StateMachine.Member { Id = id, IsLearner = id == _ids[2] })],
        };
        _away = isVoterAway ? _ids[1] : default;
        Each(static (member, i) => AddUsers(member, (i == 2 ? "mallory" : "alice", "same")));
        await CheckAsync();
        Leader.Member.Applied.Alarms.Should().BeEmpty();
        _hosts.Select(static host => host.Services.NonVoter.HasOtherData).Should().Equal(false, false, !isVoterAway);
    }

    [Fact]
    public async Task Passwords_OfMoreUsersThanAPageHolds_AreAllAligned()
    {
        Each(
            static (member, i) =>
                AddUsers(member, [.. Enumerable.Range(0, 2100).Select(user => ($"u{user:d4}", $"salt{i}"))])
        );
        await CheckAsync();
        Aligned.Should().HaveCount(2100);
        Hashes("u2099").Should().Equal("salt0", "salt0", "salt0");
    }

    [Fact]
    public async Task Passwords_WhileAMemberIsAway_StayAndRaiseNothing()
    {
        Each(static (member, i) => AddUsers(member, ("alice", $"salt{i}")));
        _away = _ids[2];
        await CheckAsync();
        Found.Should().BeEmpty();
        Hashes("alice").Should().Equal("salt0", "salt1", "salt2");
    }

    [Fact]
    public async Task Password_ThatIsChangedDuringTheComparison_DoesNotComeBack()
    {
        Each(static (member, i) => AddUsers(member, ("alice", $"salt{i}")));
        var answer = Leader.Peers.AnswerRequest!;
        Leader.Peers.AnswerRequest = (to, method, request) =>
        {
            if (method == "state-records" && !_methods.Contains(method))
                Leader.Member.Apply(
                    CommandKind.UserChangePassword,
                    new AuthUserChangePasswordRequest { Name = "alice", HashedPassword = Base64("new") }
                );
            return answer(to, method, request);
        };
        await CheckAsync();
        Hashes("alice").Should().Equal("new", "new", "new");
    }

    /// <summary>
    /// An earlier release raised the CORRUPT alarm when members had hashed a password with different salts. The alarm
    /// must be cleared both if the hashes still differ (3 salts) and if they are already equal (1 salt).
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(1)]
    public async Task Alarm_ThatAnEarlierReleaseRaisedForPasswords_IsCleared(int salts)
    {
        Each(
            (member, i) =>
            {
                AddUsers(member, ("alice", $"salt{i % salts}"));
                member.Apply(
                    CommandKind.Alarm,
                    new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Corrupt }
                );
            }
        );
        await CheckAsync();
        if (salts == 1)
        {
            Leader.Member.Applied.Alarms.Should().ContainSingle("the periodic check leaves it to the operator");
            await Leader.Services.Comparison.CompareStateAsync(mark: 0, countsCopies: false, CancellationToken.None);
        }

        _hosts.SelectMany(static host => host.Member.Applied.Alarms).Should().BeEmpty();
    }

    /// <summary>
    /// Early releases of etcd 3.4 applied changes to users again at each restart. So members with the same users can
    /// have different auth revisions.
    /// </summary>
    [Fact]
    public async Task RevisionsOfAuthentication_ThatAloneDiffer_BecomeTheHighest()
    {
        Each(RepeatChange);
        await CheckAsync();
        Found.Should().BeEmpty();
        _hosts.Select(static host => host.Member.Auth.Revision.Value).Should().Equal(4, 4, 4);
    }

    [Fact]
    public async Task RevisionsOfAuthentication_ThatCannotBeAligned_AreADifference()
    {
        Each(RepeatChange);
        _away = _ids[2];
        Leader.Member.Followers = [_hosts[1].Member];

        var verdict = await Leader.Services.Comparison.CompareStateAsync(
            mark: 0,
            countsCopies: false,
            CancellationToken.None
        );

        verdict!.Groups.Should().HaveCount(2);
    }

    [Fact]
    public async Task WhatMayDifferBetweenSoundMembers_RaisesNothing()
    {
        Each(
            static (member, i) =>
            {
                member.Apply(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = 1, TTL = 2 + i });
                member.Apply(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = 2, TTL = 900 });
                member.Apply(
                    CommandKind.LeaseCheckpoint,
                    new LeaseCheckpointRequest
                    {
                        Checkpoints =
                        {
                            new LeaseCheckpoint { ID = 2, RemainingTTL = 300 * i },
                        },
                    }
                );
                member.Apply(CommandKind.ClusterVersion, new ClusterVersion { Version = $"3.{5 + i}" });
                member.Apply(
                    CommandKind.Alarm,
                    new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = (AlarmType)(7 + i) }
                );
                member.Apply(CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "reader" });
                foreach (var end in i == 0 ? "xy" : "yx")
                    Grant(member, end.ToString());
            }
        );
        (await CheckAsync()).Should().Be(2);
        Found.Should().BeEmpty();
    }

    [Theory]
    [InlineData("value", "keys", "k2500 at revision 2502")]
    [InlineData("further key", "keys", "more at revision 3002")]
    [InlineData("missing lease", "leases", "0000000000000002")]
    [InlineData("long TTL", "leases", "0000000000000003")]
    [InlineData("further user", "users", "adam")]
    [InlineData("permission", "roles", "reader")]
    [InlineData("missed password", "auth-revision", "revision")]
    [InlineData("alarm", "alarms", "NOSPACE of 9")]
    public async Task RealDifference_IsNamedByItsTableAndRecord(string fault, string table, string record)
    {
        Each(
            (member, i) =>
            {
                var odd = i == 2 ? fault : "";
                for (var key = 0; key < (table == "keys" ? 3000 : 1); key++)
                    member.Apply(
                        CommandKind.Put,
                        KvServiceTests.Put($"k{key}", odd == "value" && key == 2500 ? "odd" : "v")
                    );
                if (odd == "further key")
                    member.Apply(CommandKind.Put, KvServiceTests.Put("more", "v"));
                foreach (var lease in odd == "missing lease" ? [1, 3] : new[] { 3, 2, 1 })
                    member.Apply(
                        CommandKind.LeaseGrant,
                        new LeaseGrantRequest { ID = lease, TTL = odd == "long TTL" && lease == 3 ? 601 : 600 }
                    );
                AddUsers(member, odd == "further user" ? [("adam", "a"), ("alice", "a")] : [("alice", "a")]);
                if (odd != "missed password")
                    member.Apply(
                        CommandKind.UserChangePassword,
                        new AuthUserChangePasswordRequest { Name = "alice", HashedPassword = Base64("new") }
                    );
                member.Apply(CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "reader" });
                Grant(member, odd == "permission" ? "z" : "m");
                if (odd == "alarm")
                    member.Apply(
                        CommandKind.Alarm,
                        new AlarmRequest
                        {
                            Action = AlarmRequest.Types.AlarmAction.Activate,
                            MemberID = 9,
                            Alarm = AlarmType.Nospace,
                        }
                    );
            }
        );
        await CheckAsync();
        var found = Found.Should().ContainSingle().Subject;
        found["member"].Should().Be(_ids[2].ToString());
        found["difference"].As<string>().Should().EndWith($" in the table {table}, first in the record {record}");
        Leader.Member.Applied.IsNamedCorrupt(_ids[2]).Should().BeTrue();
    }

    [Fact]
    public async Task Check_OfSoundMembers_AsksEachOnce()
    {
        await CheckAsync();
        _methods.Should().Equal("state-hash", "state-hash");
    }

    [Fact]
    public async Task AlarmOfAnUnknownKind_FromEtcd_IsListed_AndCanBeCleared()
    {
        Leader.Member.Apply(
            CommandKind.Alarm,
            new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate,
                MemberID = 1,
                Alarm = (AlarmType)9,
            }
        );
        var clear = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate,
            MemberID = 1,
            Alarm = (AlarmType)9,
        };
        (await Leader.CallAsync<AlarmResponse>("Maintenance/Alarm", clear))
            .Alarms.Should()
            .Equal(new AlarmMember { MemberID = 1, Alarm = (AlarmType)9 });
        Leader.Member.Applied.Alarms.Should().BeEmpty();
    }

    [Fact]
    public async Task Digest_ThatDiffers_IsReportedOnce_WithoutAnAlarm_UntilTheDigestsMatchAgain()
    {
        Each(static (member, _) => RestartDigest(member));
        while (Leader.Member.Applied.Digest[^1].Index.Value % 8 != 0)
            Each(static (member, _) => AddUsers(member, ("alice", "same")));
        Each(static (member, i) => AddUsers(member, (i == 2 ? "eve" : "bob", "same")));
        (await CompareDigestsAsync()).Should().Equal("b 0", "c 1");

        // The leader gets one entry ahead, so the members can compare their checksums only at an older index, from
        // before their data diverged. The known difference must still be reported.
        AddUsers(Leader.Member, ("carol", "same"));
        (await CompareDigestsAsync()).Should().Equal("b 0", "c 1");
        _away = _ids[2];
        (await CompareDigestsAsync()).Should().Equal("b 0", "c 1");
        Leader.Member.Applied.Alarms.Should().BeEmpty();

        _away = MemberId.None;
        foreach (var follower in _hosts[1..])
            AddUsers(follower.Member, ("carol", "same"));
        // The digest is a running checksum of the applied entries. Restarting it clears the reported difference,
        // although the members still have different users.
        Each(static (member, _) => RestartDigest(member));
        (await CompareDigestsAsync()).Should().Equal("b 0", "c 0");
        _log.Lines.Select(static line => line.Text)
            .Should()
            .SatisfyRespectively(
                static line =>
                    line.Should().Match("Error: this member and a peer have different data;* remote-peer-id=c *"),
                static line => line.Should().Match("Warning: the digests * match again;* remote-peer-id=c *")
            );
    }

    [Theory]
    [InlineData(0, Agreement.Differs)]
    [InlineData(2, Agreement.Agrees)]
    public async Task Digest_IsRecordedForEachVoter(int differing, Agreement withSecond)
    {
        Each(static (member, _) => RestartDigest(member));
        Each((member, i) => AddUsers(member, (i == differing ? "eve" : "bob", "same")));

        await CompareDigestsAsync();

        _ids.Skip(1).Select(Leader.Member.Agreements.With).Should().Equal(withSecond, Agreement.Differs);
    }

    private static void RestartDigest(InstantNode member) =>
        member.Apply(CommandKind.MemberAttributes, new MemberAttributes { RestartsDigest = true });

    /// <summary>
    /// Makes the leader compare its checksum of the applied entries with each peer's. Returns the resulting metric for
    /// each peer: "ID 1" if the checksums differ, otherwise "ID 0".
    /// </summary>
    private async Task<IEnumerable<string>> CompareDigestsAsync()
    {
        await Leader.Services.Digests.CheckAsync(default);
        var page = new PrometheusText();
        Leader.Services.Digests.WriteTo(page);
        return Regex.Matches(page.ToString(), @"Remote=.(\w+).} (\d)").Select(static sample => sample.Result("$1 $2"));
    }

    private static string Base64(string hash) => Convert.ToBase64String(Encoding.ASCII.GetBytes(hash));

    private static void AddUsers(InstantNode member, params (string Name, string Hash)[] users)
    {
        foreach (var (name, hash) in users)
            member.Apply(CommandKind.UserAdd, new AuthUserAddRequest { Name = name, HashedPassword = Base64(hash) });
    }

    private static void RepeatChange(InstantNode member, int times)
    {
        AddUsers(member, ("alice", "same"));
        for (var again = 0; again < times; again++)
            member.Apply(
                CommandKind.UserChangePassword,
                new AuthUserChangePasswordRequest { Name = "alice", HashedPassword = Base64("same") }
            );
    }

    private static void Grant(InstantNode member, string end) =>
        member.Apply(
            CommandKind.RoleGrantPermission,
            new AuthRoleGrantPermissionRequest
            {
                Name = "reader",
                Perm = new Permission { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8(end) },
            }
        );

    private void Each(Action<InstantNode, int> past)
    {
        foreach (var (i, host) in _hosts.Index())
            past(host.Member, i);
    }

    private IEnumerable<string> Hashes(string user) =>
        _hosts.Select(host => Encoding.ASCII.GetString(host.Member.Auth.FindUser(user)!.PasswordHash.Span));

    /// <summary>Returns the number of peers that the check has compared.</summary>
    private async Task<int> CheckAsync()
    {
        Leader.Member.Followers = [_hosts[1].Member, _hosts[2].Member];
        await Leader.Services.Corruption.CheckAsync(atCompaction: false, default);
        var end = _log.With("corruption check").Last();
        return end.Fields.Count == 0 ? 0 : (int)end["number-of-peers-checked"]!;
    }
}
