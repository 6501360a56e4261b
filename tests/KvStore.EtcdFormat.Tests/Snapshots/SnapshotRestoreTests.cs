using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.EtcdFormat.Tests;

public sealed class SnapshotRestoreTests
{
    private const int FewKeys = 10;

    private static readonly Lazy<byte[]> _file = new(() => Make(keys: 200));

    /// <summary>
    /// C4, C11: any number of members that are restored from one snapshot file form a new cluster with the snapshot's
    /// data.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(5)]
    public void Members_RestoredFromOneFile_FormACluster(int count)
    {
        var cluster = TestCluster.Founded(count, seed: 22);
        foreach (var member in cluster.Members)
            Restore(member, _file.Value);
        foreach (var member in cluster.Members)
            member.Start();
        var leader = cluster.Leader();
        var revision = leader.CurrentRevision;
        foreach (var opened in cluster.Members.Select(member => member.Node!.Opened))
            (opened.RestoredAt, opened.RestoredMembers.Count, opened.BeginsAlone, opened.HasHadLeader)
                .Should()
                .Be((revision, count, count == 1, false));
        // As in etcd, the snapshot's NOSPACE alarm is restored too.
        cluster.Await(leader, leader.Put("after", "restore")).Error.Should().Be(Protocol.EtcdErrors.NoSpace);
        cluster.AwaitOk(
            leader,
            leader.Propose(
                StateMachine.CommandKind.Alarm,
                Google.Protobuf.MessageExtensions.ToByteArray(
                    new Protocol.Etcd.AlarmRequest
                    {
                        Action = Protocol.Etcd.AlarmRequest.Types.AlarmAction.Deactivate,
                        MemberID = 9,
                        Alarm = Protocol.Etcd.AlarmType.Nospace,
                    }
                )
            )
        );
        cluster.AwaitOk(leader, leader.Put("after", "restore"));
        cluster.UntilConverged();
        foreach (var member in cluster.Members)
        {
            member.Get("after").Should().Be("restore");
            member.Get("key99").Should().Be(new string('r', 199));
            member.Get("key3").Should().BeNull();
            member.CurrentRevision.Should().Be(new Revision(revision.Value + 1));
            member.Status.Members.Should().HaveCount(count);
        }
    }

    /// <summary>
    /// C10: after a crash at any disk call of a restore, the member starts with all the data or refuses to start.
    /// </summary>
    [Fact]
    public void Restore_CrashAtAnyCall_LeavesAllOrIsRefused()
    {
        var refused = 0;
        var started = 0;
        var file = Make(FewKeys);
        for (var nth = 1; ; nth++)
        {
            var cluster = TestCluster.Founded(1, seed: (ulong)nth);
            var member = cluster.Members[0];
            member.Disk.FaultOnce(nth, DiskFault.CrashBefore);
            var ended = TryRestore(member, file);
            member.LosePower(PowerLoss.KeepSome);
            // Skip crashes that came before the log's directory was created: what they leave cannot be mistaken for a
            // restored member.
            if (
                member.Disk.Exists("data/member/wal.part")
                || Wal.WriteAheadLog.Exists(member.Disk, "data/member/wal")
                || ended
            )
            {
                member.Plan = BootstrapPlan.Restart;
                member.Start();
                if (member.IsAlive)
                {
                    cluster.Leader().CurrentRevision.Value.Should().Be(FewKeys + 2);
                    started++;
                }
                else
                {
                    member.EndedBecause.Should().NotContain("delete", "the directory may hold the only copy");
                    refused++;
                }
            }

            if (ended)
                break;
        }

        (refused > 0 && started > 0).Should().BeTrue($"{refused} refused, {started} started");
    }

    private static byte[] Make(int keys)
    {
        var cluster = TestCluster.Found(1, seed: 21);
        return SnapshotFixture.Save(cluster, SnapshotFixture.Member(cluster, keys));
    }

    private static bool TryRestore(TestMember member, byte[] file)
    {
        try
        {
            Restore(member, file);
            return true;
        }
        catch (SimulatedCrashException)
        {
            return false;
        }
    }

    private static void Restore(TestMember member, byte[] file)
    {
        member.Disk.CreateDirectory("data");
        member.Disk.SyncDirectory("/");
        SnapshotRestore.Run(
            member.Disk,
            member.Stores,
            NoTrace.Instance,
            SnapshotFixture.Open(file),
            member.Plan,
            new NodeOptions
            {
                DataDirectory = "data",
                Wal = new Wal.WalOptions { SegmentBytes = 16 << 10 },
            },
            bump: 0
        );
    }
}
