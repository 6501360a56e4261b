using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>
/// D3, D5, D6, D7: runs random operations on a log, and lets each disk call in turn crash or fail. After any kind of
/// power loss, recovery must find everything that was synced and nothing that was never written.
/// </summary>
public sealed class CrashTests
{
    public static TheoryData<DiskFault, PowerLoss> FaultsAndLosses()
    {
        var data = new TheoryData<DiskFault, PowerLoss>();
        foreach (
            var fault in new[] { DiskFault.CrashBefore, DiskFault.CrashAfter, DiskFault.FailIo, DiskFault.FailNoSpace }
        )
        {
            foreach (var loss in Enum.GetValues<PowerLoss>())
                data.Add(fault, loss);
        }

        return data;
    }

    [Theory]
    [MemberData(nameof(FaultsAndLosses))]
    public void NthCall_CrashesOrFails_NothingSyncedIsLost(DiskFault fault, PowerLoss loss)
    {
        for (ulong seed = 1; seed <= 2; seed++)
        {
            for (var nth = 1; ; nth++)
            {
                var life = new LogLife(seed);
                life.Fixture.Disk.FaultOnce(nth, fault);
                var finished = life.Run(steps: 40);
                life.Fixture.Disk.Faults = static (_, _) => DiskFault.None;
                life.Fixture.Disk.LosePower(loss);
                life.CheckRecovered($"seed {seed}, {fault} at call {nth}, {loss}");
                if (finished)
                    break;
                nth.Should().BeLessThan(10_000);
            }
        }
    }

    /// <summary>D7: several crashes one after the other, also during recovery.</summary>
    [Fact]
    public void ManyLives_CrashAtRandomCalls_NothingSyncedIsLost()
    {
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var life = new LogLife(seed);
            var prng = new Prng(seed * 7919);
            for (var round = 0; round < 12; round++)
            {
                life.Fixture.Disk.FaultOnce(1 + prng.Below(60), (DiskFault)(1 + prng.Below(4)));
                life.Run(steps: 15);
                life.Fixture.Disk.Faults = static (_, _) => DiskFault.None;
                if (prng.Chance(1, 3))
                    life.Fixture.Disk.Kill();
                else
                    life.Fixture.Disk.LosePower((PowerLoss)prng.Below(4));
                life.CheckRecovered($"seed {seed}, round {round}");
            }
        }
    }

    /// <summary>D3: after a failed sync the log refuses every further call, without touching the disk.</summary>
    [Fact]
    public void Sync_Failed_LogIsUnusableAndNotSyncedAgain()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(null, LogFixture.Entries(1, 1));
        fixture.Disk.Faults = static (call, _) => call == DiskCall.Sync ? DiskFault.FailIo : DiskFault.None;
        Invoking(log.Sync).Should().ThrowExactly<StorageException>();
        fixture.Disk.Faults = static (_, _) => DiskFault.None;
        var calls = fixture.Disk.Calls;
        Invoking(log.Sync).Should().ThrowExactly<StorageException>();
        Invoking(() => log.Append(null, LogFixture.Entries(2, 1))).Should().ThrowExactly<StorageException>();
        Invoking(() => log.MarkSnapshot(new LogIndex(1), new Term(1))).Should().ThrowExactly<StorageException>();
        Invoking(() => log.RemovePrefix(LogIndex.Zero)).Should().ThrowExactly<StorageException>();
        log.Dispose();
        fixture.Disk.Calls.Should().Be(calls);
    }

    /// <summary>
    /// D3 (fsyncgate): after a failed sync, records may be only in the page cache. Recovery must rewrite them before it
    /// reports them.
    /// </summary>
    [Fact]
    public void Open_AfterFailedSyncAndKill_WhatItReportsIsDurable()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        log.Append(null, LogFixture.Entries(1, 3));
        fixture.Disk.Faults = static (call, _) => call == DiskCall.Sync ? DiskFault.FailIo : DiskFault.None;
        Invoking(log.Sync).Should().ThrowExactly<StorageException>();
        fixture.Disk.Faults = static (_, _) => DiskFault.None;
        var reported = fixture.Recover();
        reported.Entries.Should().HaveCount(3);
        fixture.Disk.LosePower(PowerLoss.LoseAll);
        fixture.Recover().ToString().Should().Be(reported.ToString());
    }

    /// <summary>WAL-2: the log stops after any failed disk call, even while it seals or starts a segment.</summary>
    [Fact]
    public void NthCall_Fails_NothingMoreIsWritten()
    {
        for (var nth = 1; nth <= 30; nth++)
        {
            var fixture = new LogFixture();
            var log = fixture.Open();
            fixture.Disk.FaultOnce(nth, DiskFault.FailIo);
            Invoking(() => log.Append(null, LogFixture.Entries(1, 40, bytes: 2000)))
                .Should()
                .ThrowExactly<StorageException>();
            var calls = fixture.Disk.Calls;
            Invoking(log.Sync).Should().ThrowExactly<StorageException>().WithMessage("the log failed earlier*");
            fixture.Disk.Calls.Should().Be(calls);
        }
    }

    /// <summary>
    /// D6: a full disk stops the log. Once there is space again, the log reopens with everything that was synced.
    /// </summary>
    [Fact]
    public void DiskFull_ThenFreed_BootsWithEverythingSynced()
    {
        var fixture = new LogFixture();
        var log = fixture.Open();
        fixture.Disk.CapacityBytes = 3 * 4096 + 100;
        ulong synced = 0;
        void Fill()
        {
            for (ulong i = 1; ; i++)
            {
                log.Append(null, LogFixture.Entries(i, 1, bytes: 100));
                log.Sync();
                synced = i;
            }
        }

        var refusal = Invoking(Fill).Should().ThrowExactly<StorageException>().Which;
        refusal.Failure.Should().Be(StorageFailure.NoSpace);
        fixture.Disk.CapacityBytes = long.MaxValue;
        var recovered = fixture.Recover();
        WriteAheadLogTests.AssertSame(
            LogFixture.Entries(1, (int)synced, bytes: 100),
            [.. recovered.Entries.Take((int)synced)]
        );
        recovered.Entries.Count.Should().BeInRange((int)synced, (int)synced + 1);
    }
}
