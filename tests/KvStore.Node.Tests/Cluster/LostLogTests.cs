using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// C8, D5: a member has its store but lost its log, for example because a disk is not mounted. With a new log it would
/// forget votes and acknowledged writes, so every start is refused until an operator intervenes.
/// </summary>
public sealed class LostLogTests
{
    private const string Inside = "data/member/wal";
    private const string Elsewhere = "logs/wal";

    [Theory]
    [InlineData(Inside, true)]
    [InlineData(Inside, false)]
    [InlineData(Elsewhere, true)]
    [InlineData(Elsewhere, false)]
    public void LogGone_StoreFlushed_IsRefusedEveryTime(string directory, bool withItsDirectory)
    {
        var (cluster, member) = NewMember(1, directory, flushAfter: 5);
        for (var i = 0; i < 60; i++)
            cluster.AwaitOk(member, member.Put("k" + i, "v"));
        cluster.Until(() => member.Traced.Exists(traced => traced.Kind == TraceKind.StoreFlushed), "a flush");
        member.Kill();
        LoseLog(member, directory, withItsDirectory);
        for (var i = 0; i < 3; i++)
        {
            member.Start();
            member.IsAlive.Should().BeFalse();
            member
                .EndedBecause.Should()
                .MatchRegex(
                    $"^.*{directory}: the log is missing, but the store in data/member/snap has data up to entry [1-9][0-9]*: .*$"
                );
        }
    }

    /// <summary>
    /// A member has switched to a snapshot's store, and has not restarted since. If its log is damaged now, the
    /// previous store may be the last valid data. So the failing start must not delete that store.
    /// </summary>
    [Fact]
    public void LogDamaged_AfterASnapshotWasAdopted_KeepsThePreviousStore()
    {
        var (cluster, member) = NewMember(3, Inside, flushAfter: 5);
        for (var i = 0; i < 20; i++)
            cluster.AwaitOk(member, member.Put("k" + i, "v"));
        member.Kill();
        var catalog = StoreCatalog.Open(member.Disk, member.Stores, "data/member/snap");
        var before = catalog.Current;
        using (var present = member.Stores.Open(before))
        {
            var (path, copy) = catalog.BeginStore(present);
            copy.Dispose();
            catalog.Adopt(path, (new LogIndex(1000), new Term(9)));
        }

        var segment =
            Inside
            + "/"
            + member
                .Disk.List(Inside)
                .Where(name => name.EndsWith(".wal", StringComparison.Ordinal))
                .Min(StringComparer.Ordinal);
        member.Disk.FlipBit(segment, 20, 1);
        member.Start();
        member.IsAlive.Should().BeFalse();
        using var kept = member.Stores.Open(before);
        using var rows = kept.Scan([], []);
        rows.MoveNext().Should().BeTrue();
    }

    /// <summary>
    /// A log file whose end was zeroed by a file system repair looks like a torn write. The store reveals the loss,
    /// because only synced entries are applied. Only --force-new-cluster starts on the remaining data.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void LogZeroed_BelowWhatTheStoreHolds_IsRefusedEveryTime(bool losesPower)
    {
        var isForced = false;
        var cluster = TestCluster.Found(1, seed: 6, options =>
            options with
            {
                FlushAfterEntries = 5,
                ForcesNewCluster = isForced,
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < 20; i++)
            cluster.AwaitOk(member, member.Put("k" + i, "v"));
        cluster.Until(() => member.Traced.Exists(traced => traced.Kind == TraceKind.StoreFlushed), "a flush");
        if (losesPower)
            member.LosePower();
        else
            member.Kill();
        var segment =
            Inside
            + "/"
            + member
                .Disk.List(Inside)
                .Where(name => name.EndsWith(".wal", StringComparison.Ordinal))
                .Max(StringComparer.Ordinal);
        using (var file = member.Disk.Open(segment))
        {
            file.WriteAt(400, new byte[file.Length - 400]);
            file.Sync();
        }

        for (var i = 0; i < 3; i++)
        {
            member.Start();
            member.IsAlive.Should().BeFalse();
            member
                .EndedBecause.Should()
                .MatchRegex(
                    $"^.*{Inside}: the log ends at entry [0-9]+, but the store in data/member/snap has data up to entry [1-9][0-9]*: .*$"
                );
        }

        isForced = true;
        member.Start();
        cluster.Until(() => member.IsAlive && member.Status.IsLeader, "the member leads");
    }

    /// <summary>
    /// The store was never flushed, so only the lost log had the acknowledged writes. The member must refuse to start.
    /// </summary>
    [Fact]
    public void LogGone_StoreNeverFlushed_IsRefused()
    {
        var (cluster, member) = NewMember(1, Inside, flushAfter: 100_000);
        cluster.AwaitOk(member, member.Put("k", "v"));
        member.LosePower();
        LoseLog(member, Inside, withItsDirectory: true);
        member.Start();
        member.EndedBecause.Should().Contain("the log is missing");
    }

    /// <summary>The flags tell the member to join as a new member, but its store shows that it is not new.</summary>
    [Fact]
    public void LogGone_MemberOfThree_IsRefused()
    {
        var cluster = TestCluster.Found(3, seed: 3);
        var leader = cluster.Leader();
        cluster.AwaitOk(leader, leader.Put("k", "v"));
        cluster.UntilConverged();
        leader.Kill();
        LoseLog(leader, Inside, withItsDirectory: true);
        leader.Plan = BootstrapPlan.Join(leader.Plan.Cluster, leader.Id, leader.Plan.Members);
        leader.Start();
        leader.EndedBecause.Should().Contain("the log is missing");
    }

    private static (TestCluster Cluster, TestMember Member) NewMember(ulong seed, string directory, ulong flushAfter)
    {
        var cluster = TestCluster.Founded(1, seed, options =>
            options with
            {
                WalDirectory = directory,
                FlushAfterEntries = flushAfter,
            }
        );
        var member = cluster.Members[0];
        member.Disk.CreateDirectory("logs");
        member.Disk.SyncDirectory("/");
        member.Start();
        cluster.Leader();
        return (cluster, member);
    }

    private static void LoseLog(TestMember member, string directory, bool withItsDirectory)
    {
        if (withItsDirectory)
        {
            member.Disk.DeleteDirectory(directory);
            return;
        }

        foreach (var name in member.Disk.List(directory).Where(name => name.EndsWith(".wal", StringComparison.Ordinal)))
            member.Disk.Delete(directory + "/" + name);
    }
}
