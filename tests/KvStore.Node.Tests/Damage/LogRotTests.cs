using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>DAMAGE-7: damage in the part of the log that the store has flushed costs nothing.</summary>
public sealed class LogRotTests
{
    private static readonly TimeSpan _flushInterval = new NodeOptions { DataDirectory = "any" }.FlushInterval;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Start_WithRotInAnEntryOfTheStore_Works_AndTheRotGoes(bool isMarked)
    {
        var scene = new DamageScene(members: 1);
        var member = scene.Patient;
        if (isMarked)
            scene.Cluster.Run(2 * _flushInterval);
        var term = member.Status.Term;
        StopWithFlushedStore(scene, member);
        var segment = Rot(scene, member, "key10");

        member.Start();

        member.IsAlive.Should().BeTrue(member.EndedBecause);
        Enumerable.Range(0, Keys).Select(key => member.Get($"key{key}")).Should().AllBe("value");
        (member.Status.Term >= term).Should().BeTrue();
        scene.Cluster.Until(() => !member.Disk.Exists(segment), "the removal of the damaged segment");
        Count(member, TraceKind.WalDamaged).Should().Be(1);
        member.Node!.LogDamage.Should().Contain(segment);
    }

    [Fact]
    public void Start_WithRotInAnEntryThatTheStoreLacks_IsRefused_AndBlamesTheLog()
    {
        var scene = new DamageScene(members: 1);
        var member = scene.Patient;
        member.StoreOptions.LosesAllAtRisk = true;
        member.Kill();
        var segment = Rot(scene, member, "key10");
        var before = member.Disk.ReadAll(segment);

        member.Start();

        member.Process.Failure!.IsStoreDamage.Should().BeFalse();
        member.EndedBecause.Should().Contain($"the log is damaged: {segment}");
        member.Disk.ReadAll(segment).Should().Equal(before);
    }

    [Fact]
    public void Scrub_FindsRotOnTwoOfThreeMembers_AndRemovesIt()
    {
        var scene = new DamageScene(members: 3, static options =>
            options with
            {
                ScrubInterval = TimeSpan.FromSeconds(2),
            }
        );
        var members = scene.Cluster.Members.Take(2).ToList();
        var segments = members.ConvertAll(member => (member, Path: Rot(scene, member, "key10")));

        scene.Cluster.Until(
            () => segments.TrueForAll(static rotten => !rotten.member.Disk.Exists(rotten.Path)),
            "sound logs"
        );

        scene.Cluster.Run(TimeSpan.FromSeconds(10));
        scene.Cluster.Members.Select(static member => Count(member, TraceKind.WalDamaged)).Should().Equal(1, 1, 0);
    }

    [Fact]
    public void Scrub_AfterOneFailedRead_KeepsTheLog()
    {
        var scene = new DamageScene(members: 1, static options =>
            options with
            {
                ScrubInterval = TimeSpan.FromSeconds(2),
            }
        );
        var failures = 0;
        scene.Patient.Disk.Faults = (call, path) =>
            call == Simulation.DiskCall.Read && path.EndsWith(".wal", StringComparison.Ordinal) && failures++ == 0
                ? Simulation.DiskFault.FailIo
                : Simulation.DiskFault.None;

        scene.Cluster.Run(TimeSpan.FromSeconds(10));

        failures.Should().BeGreaterThan(1);
        Count(scene.Patient, TraceKind.WalDamaged).Should().Be(0);
        scene.Patient.Node!.LogDamage.Should().BeNull();
    }

    [Fact]
    public void Repair_BesideRotInTheLog_Works()
    {
        var scene = new DamageScene(members: 3);
        var fetch = scene.Fetch();
        Rot(scene, scene.Patient, "key10");

        scene.Install(fetch);

        scene.Cluster.UntilConverged();
        scene.Patient.Get("key10").Should().Be("value");
    }

    [Fact]
    public void Recovery_SkipsOldRot_AndEndsAtRotThatTheStoreLacks()
    {
        var scene = new DamageScene(members: 1);
        var member = scene.Patient;
        StopWithFlushedStore(scene, member);
        member.Start();
        scene.Write("later", count: 9);
        member.StoreOptions.LosesAllAtRisk = true;
        member.Kill();
        Rot(scene, member, "key10");
        Revision whole;
        using (var data = Recover(scene, member))
        {
            data.LostEnd.Should().BeNull();
            whole = data.Revision;
        }

        var segment = Rot(scene, member, "later5");
        using var cut = Recover(scene, member);

        cut.EndsAtDamage.Should().BeTrue();
        cut.LostEnd.Should().Contain(segment);
        (whole.Value, cut.Revision.Value).Should().Be((1L + Keys + 9, 1L + Keys + 5));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Export_WithoutTheLogOrItsFirstSegment_HasTheStoresKeys_WhereARecoveryRefuses(bool isAllLost)
    {
        var scene = new DamageScene(members: 1);
        var member = scene.Patient;
        scene.Write("later", count: 300);
        StopWithFlushedStore(scene, member);
        var folder = scene.Options.WalDirectory;
        var segments = member.Disk.List(folder).Where(static name => name.EndsWith(".wal", StringComparison.Ordinal));
        using (var whole = SourceOf(scene, member).OpenEvenWithoutLog())
            whole.LostLog.Should().BeNull();
        foreach (var name in isAllLost ? segments : segments.Take(1))
            member.Disk.Delete($"{folder}/{name}");
        var left = member.Disk.List(folder);

        using (var data = SourceOf(scene, member).OpenEvenWithoutLog())
        {
            data.LostLog.Should().Contain(isAllLost ? "there is no member's log" : "are missing");
            data.Revision.Value.Should().Be(1 + Keys + 300);
        }

        member.Disk.List(folder).Should().Equal(left);
        Invoking(() => Recover(scene, member)).Should().Throw<StorageException>();
    }

    private static RecoveredData Recover(DamageScene scene, TestMember member) => SourceOf(scene, member).Open();

    private static RecoverySource SourceOf(DamageScene scene, TestMember member) =>
        new(member.Disk, scene.Options)
        {
            OpenForReading = member.Stores.OpenForReading,
            OpenIncomplete = member.Stores.OpenForReading,
            Observe = static () => null,
            OnStep = static () => { },
        };

    /// <summary>As after an orderly stop, the store has all entries, although the log need not say so.</summary>
    private static void StopWithFlushedStore(DamageScene scene, TestMember member)
    {
        member.Process.End();
        member.Node!.Dispose();
        using (IOrderedStore store = member.Stores.Open(scene.Options.StoreDirectory + "/db-0"))
            store.Flush();
        member.Kill();
    }

    /// <summary>Flips a bit in the entry that puts this key, and returns the path of its segment.</summary>
    private static string Rot(DamageScene scene, TestMember member, string key)
    {
        var needle = Encoding.ASCII.GetBytes(key);
        var paths = member.Disk.List(scene.Options.WalDirectory).Select(name => $"{scene.Options.WalDirectory}/{name}");
        var segment = paths.Single(path => member.Disk.ReadAll(path).AsSpan().IndexOf(needle) >= 0);
        member.Disk.FlipBit(segment, member.Disk.ReadAll(segment).AsSpan().IndexOf(needle), bit: 2);
        return segment;
    }
}
