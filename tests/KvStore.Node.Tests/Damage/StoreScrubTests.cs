using KvStore.Platform;
using KvStore.Primitives;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

public sealed class StoreScrubTests
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(40);

    [Fact]
    public void Scrub_OfAnIdleMember_ComesRoundOncePerInterval()
    {
        var scene = Scrubbed(_interval);

        scene.Cluster.Run(2.9 * _interval);

        Count(scene.Patient, TraceKind.StoreScrubbed).Should().Be(3);
        scene.Patient.Node!.Damage.Should().BeNull();
    }

    [Fact]
    public void Scrub_FindsDamageThatNobodyReads_AndForgetsItWhenItHasPassed()
    {
        var scene = Scrubbed(_interval);
        DamageValue(scene.Patient, key: 20);

        scene.Cluster.Run(2 * _interval);

        scene.Patient.Node!.Damage.Should().NotBeNull();
        Count(scene.Patient, TraceKind.StoreDamaged).Should().Be(1);
        Count(scene.Patient, TraceKind.StoreScrubbed).Should().Be(0);
        scene.Patient.Stores.Mend();
        scene.Cluster.Until(() => scene.Patient.Node.Damage is null, "the end of the damage");
    }

    [Fact]
    public void Scrub_OfAMemberThatOftenRestarts_GetsRound()
    {
        var scene = Scrubbed(_interval);
        var member = scene.Patient;
        // A real store has a directory on the member's disk.
        member.Disk.CreateDirectory(member.Node!.StorePath);

        for (var start = 0; start < 30; start++)
        {
            member.Kill();
            member.Start();
            scene.Cluster.Run(_interval / 30);
        }

        Count(member, TraceKind.StoreScrubbed).Should().BePositive();
    }

    [Fact]
    public void Scrub_WithoutAnInterval_RunsOnlyAfterAFailedRead()
    {
        var scene = Scrubbed(interval: null);
        var member = scene.Patient;
        scene.Cluster.Run(_interval);
        Count(member, TraceKind.StoreScrubbed).Should().Be(0);

        member.StoreOptions.ReadFailed!("a copy", new StorageException(StorageFailure.Io, "bad sector"));
        scene.Cluster.Run(_interval);

        Count(member, TraceKind.StoreScrubbed).Should().Be(1);
        Count(member, TraceKind.StoreDamaged).Should().Be(0);
    }

    [Fact]
    public void Scrub_WithoutFileDescriptors_ReportsNoDamage_AndGoesOnLater()
    {
        var scene = Scrubbed(_interval);
        scene.OnScanStep = static _ => throw new StorageException(StorageFailure.TooManyFiles, "too many open files");
        scene.Cluster.Run(_interval);
        scene.OnScanStep = null;

        scene.Cluster.Until(() => Count(scene.Patient, TraceKind.StoreScrubbed) > 0, "a whole pass");

        Count(scene.Patient, TraceKind.StoreDamaged).Should().Be(0);
    }

    [Fact]
    public void Scrub_OfASectorThatFailsSlowly_LeavesTheLaneMostOfItsTime()
    {
        var scene = Scrubbed(_interval);
        var slowRead = TimeSpan.FromSeconds(11);
        var reads = 0;
        scene.OnScanStep = member =>
        {
            reads++;
            member.Process.Spend(slowRead);
            throw new StorageException(StorageFailure.Io, "input/output error");
        };
        scene.Cluster.Until(() => scene.Patient.KnownDamage.IsConfirmed, "confirmed damage");

        scene.Cluster.Run(2 * slowRead);

        reads.Should().Be(2);
    }

    [Theory]
    [InlineData(StorageFailure.Io, false)]
    [InlineData(StorageFailure.Io, true)]
    [InlineData(StorageFailure.Corrupt, false)]
    [InlineData(StorageFailure.Corrupt, true)]
    public void FailedRead_IsDamage_OnlyIfTheScrubFailsToo(StorageFailure failure, bool lasts)
    {
        var scene = Scrubbed(interval: null);
        var member = scene.Patient;
        var error = new StorageException(failure, "the read has failed");
        scene.OnScanStep = lasts ? _ => throw error : null;

        member.StoreOptions.ReadFailed!(member.Node!.StorePath, error);
        member.KnownDamage.IsConfirmed.Should().BeFalse();
        scene.Cluster.Run(_interval);

        member.KnownDamage.IsConfirmed.Should().Be(lasts);
        (member.Node.Damage is not null).Should().Be(lasts);
    }

    [Fact]
    public void Read_ThatFailsDuringAQuickPass_GetsAPassOfItsOwn()
    {
        var scene = Scrubbed(interval: null);
        var member = scene.Patient;
        var error = new StorageException(StorageFailure.Io, "input/output error");
        var steps = 0;
        scene.OnScanStep = _ =>
        {
            if (++steps == 10)
                member.StoreOptions.ReadFailed!(member.Node!.StorePath, error);
        };

        member.StoreOptions.ReadFailed!(member.Node!.StorePath, error);
        scene.Cluster.Run(_interval);

        Count(member, TraceKind.StoreScrubbed).Should().Be(2);
    }

    private static DamageScene Scrubbed(TimeSpan? interval) =>
        new(members: 1, options => options with { ScrubInterval = interval, ScrubStepBytes = 100 });
}
