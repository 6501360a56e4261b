using KvStore.Platform;
using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>
/// D5: the directory entry of the log's directory must be durable, even if a failed start created it.
/// </summary>
public sealed class LogDirectoryTests
{
    [Theory]
    [InlineData(DiskFault.FailIo)]
    [InlineData(DiskFault.FailNoSpace)]
    [InlineData(DiskFault.CrashBefore)]
    [InlineData(DiskFault.CrashAfter)]
    public void NthCallOfTheFirstStart_Fails_WhatTheNextOneSyncsStays(DiskFault fault)
    {
        for (var nth = 1; ; nth++)
        {
            var fixture = new LogFixture();
            fixture.Disk.FaultOnce(nth, fault);
            var failed = Record.Exception(() => fixture.Open()) is StorageException or SimulatedCrashException;
            fixture.Disk.Faults = static (_, _) => DiskFault.None;
            fixture.Disk.Kill();
            var log = fixture.Open();
            log.Append(null, LogFixture.Entries(1, 3));
            log.Sync();
            fixture.Disk.LosePower(PowerLoss.LoseAll);
            fixture.Recover().Entries.Count.Should().Be(3, $"{fault} at call {nth}");
            if (!failed)
                break;
        }
    }
}
