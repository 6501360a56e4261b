using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests doctor's diagnosis of a split cluster. The voters m1 to m3 and the read replica m4 are one cluster. The former
/// replica m5 went through disaster recovery, and is now a cluster of its own with the same cluster ID.
/// </summary>
public sealed class DoctorSplitTests
{
    [Fact]
    public void AtTheOtherReplica_WhileTheVotersAreSilent_TheRecoveredMemberProvesNothing()
    {
        var diagnosis = JudgeAtTheOtherReplica();

        diagnosis.Summary.Should().NotContain("leader");
        Find(diagnosis, "QuorumAtRisk").Text.Should().StartWith("0 of 3 voting members");
        Find(diagnosis, "ClusterSplit").Text.Should().EndWith("on m5; unknown data on m1, m2, m3 (no answer).");
    }

    [Theory]
    [InlineData("QuorumAtRisk")]
    [InlineData("NoLeader")]
    [InlineData("MemberDown")]
    public void AtTheOtherReplica_NoAdviceChangesAMember_BeforeTheSplitIsResolved(string finding) =>
        Find(JudgeAtTheOtherReplica(), finding).Advice.Should().StartWith("There are two clusters");

    [Fact]
    public void AtTheRecoveredMember_TheOtherClusterIsOnePart()
    {
        var recovered = Recovered(rivals: [1, 2, 3]);
        var cluster = new ExaminedCluster(DateTimeOffset.UnixEpoch, [new(Listed(5), recovered)], [])
        {
            Compared = [recovered],
        };

        Find(Doctor.Judge(cluster, ignored: []), "ClusterSplit")
            .Text.Should()
            .EndWith("on m5; revision 2 and a leader on servers that are not members here (IDs 1, 2, 3).");
    }

    [Fact]
    public void DivergedLog_BesideARivalWithoutALeader_IsStillReported()
    {
        const string Metrics = """
            kvstore_rival_revision{Remote="2"} 2
            kvstore_rival_has_leader{Remote="2"} 0
            kvstore_peer_log_diverged{Remote="1"} 1

            """;
        var running = Recovered(rivals: []) with { Members = [Listed(1), Listed(5)], Metrics = new(Metrics) };
        ExaminedMember[] members = [new(Listed(1), Reading: null), new(Listed(5), running)];
        var cluster = new ExaminedCluster(DateTimeOffset.UnixEpoch, members, []) { Compared = [running] };

        Find(Doctor.Judge(cluster, ignored: []), "ClusterSplit").Text.Should().EndWith("m5 differs from m1.");
    }

    [Fact]
    public void Members_WithoutALeader_AreListedWithTheirOwnRevisions()
    {
        MemberReading[] readings = [Leaderless(1, revision: 4), Leaderless(2, revision: 7), Leaderless(3, revision: 7)];
        var members = readings.Select(static reading => new ExaminedMember(Listed(reading.Id!.Value), reading));
        var cluster = new ExaminedCluster(DateTimeOffset.UnixEpoch, [.. members], []) { Compared = readings };

        var split = SplitChecks.Of(cluster, seen: "The members disagree.")!;

        split.Text.Should().EndWith("revision 4, 0 B and no leader on m1; revision 7, 0 B and no leader on m2, m3.");

        static MemberReading Leaderless(ulong id, long revision) =>
            new(EndpointName.Parse($"http://127.0.0.1:{id}"))
            {
                Status = new StatusResponse
                {
                    Header = new ResponseHeader { MemberId = id, Revision = revision },
                },
            };
    }

    /// <summary>
    /// After --force-new-cluster, etcd may connect to its former peers while it replays its log. It then removes those
    /// peers, but its metrics go on to call them active.
    /// </summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public void PeerUrl_ThatLooksUnreachable_IsReported_UnlessItsMemberHasSeceded(bool hasSeceded, int findings)
    {
        var voter = new MemberReading(EndpointName.Parse("http://127.0.0.1:1"))
        {
            Status = new StatusResponse { Header = new ResponseHeader { MemberId = 1 } },
            Metrics = new MetricsPage("etcd_network_active_peers{Local=\"1\",Remote=\"5\"} 0\n"),
        };
        var unreached = Recovered(rivals: []) with
        {
            Members = hasSeceded ? [Listed(5)] : [Listed(1), Listed(5)],
            Metrics = new MetricsPage("etcd_network_active_peers{Local=\"5\",Remote=\"1\"} 1\n"),
        };
        ExaminedMember[] members = [new(Listed(1), voter), new(Listed(5), unreached)];
        var cluster = new ExaminedCluster(DateTimeOffset.UnixEpoch, members, []);

        PeerUrlChecks.OfOneWay(cluster).Should().HaveCount(findings);
    }

    private static Diagnosis JudgeAtTheOtherReplica()
    {
        Member[] members = [Listed(1), Listed(2), Listed(3), Listed(4, isReplica: true), Listed(5, isReplica: true)];
        var replica = new MemberReading(EndpointName.Parse("http://127.0.0.1:4"))
        {
            Status = new StatusResponse
            {
                Header = new ResponseHeader { MemberId = 4, Revision = 2 },
                IsLearner = true,
                IsReadReplica = true,
            },
            Members = members,
            Metrics = RivalsWithALeader([5]),
            ReadFailure = new IOException("no leader"),
        };
        var recovered = Recovered(rivals: []);
        ExaminedMember[] examined =
        [
            .. members.Take(3).Select(static voter => new ExaminedMember(voter, Reading: null)),
            new(members[3], replica),
            new(members[4], recovered),
        ];
        var cluster = new ExaminedCluster(DateTimeOffset.UnixEpoch, examined, []) { Compared = [replica, recovered] };
        return Doctor.Judge(cluster, ignored: []);
    }

    private static MemberReading Recovered(int[] rivals) =>
        new(EndpointName.Parse("http://127.0.0.1:5"))
        {
            Status = new StatusResponse
            {
                Header = new ResponseHeader { MemberId = 5, Revision = 1000 },
                Leader = 5,
            },
            Members = [Listed(5)],
            Metrics = RivalsWithALeader(rivals),
        };

    private static MetricsPage RivalsWithALeader(int[] ids) =>
        new(
            string.Concat(
                ids.Select(static id =>
                    $"kvstore_rival_revision{{Remote=\"{id}\"}} 2\nkvstore_rival_has_leader{{Remote=\"{id}\"}} 1\n"
                )
            )
        );

    private static Member Listed(ulong id, bool isReplica = false) =>
        new()
        {
            ID = id,
            Name = $"m{id}",
            ClientURLs = { $"http://127.0.0.1:{id}" },
            IsLearner = isReplica,
            IsReadReplica = isReplica,
        };

    private static Finding Find(Diagnosis diagnosis, string name) =>
        diagnosis.Findings.First(finding => finding.Name == name);
}
