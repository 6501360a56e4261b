using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// D5: the directory entries that a member creates at startup survive a power loss, even if that startup failed.
/// </summary>
public sealed class DirectoryNameTests
{
    [Theory]
    [InlineData("srv/kv/m0", null)]
    [InlineData("srv/kv/m0", "logs/kv/wal")]
    [InlineData("/srv/kv/m0", "/logs/kv/wal")]
    public void NthSyncOfADirectory_FailsAtTheFirstStart_WhatTheNextOneAnswersStays(string data, string? log)
    {
        var failures = 0;
        for (var nth = 1; failures == nth - 1; nth++)
        {
            var cluster = TestCluster.Founded(1, seed: 90, options =>
                log is null
                    ? options with
                    {
                        DataDirectory = data,
                    }
                    : options with
                    {
                        DataDirectory = data,
                        WalDirectory = log,
                    }
            );
            var member = cluster.Members[0];
            // Skip the first directory sync, which TestMember makes itself.
            member.Disk.FaultOnce(DiskCall.SyncDirectory, 1 + nth, DiskFault.FailIo);
            member.Start();
            if (!member.IsAlive)
            {
                failures++;
                member.Kill();
                member.Start();
            }

            cluster.Leader();
            cluster.AwaitOk(member, member.Put("a", "1"));
            member.LosePower();
            member.Start();
            cluster.Leader();
            cluster.AwaitOk(member, member.Read());
            member.Get("a").Should().Be("1");
        }

        failures.Should().BeGreaterThan(3);
    }

    /// <summary>
    /// Log entries are deleted once the store has flushed them. So the store's directory must survive a power loss,
    /// just like the log's directory.
    /// </summary>
    [Fact]
    public void NewStore_AfterLossOfPower_HasItsName()
    {
        const string Store = "data/member/snap/made-with-the-store";
        var cluster = TestCluster.Founded(1, seed: 91);
        var member = cluster.Members[0];
        member.Stores.Options.BeforeCall = call =>
        {
            if (call == StoreCall.Open)
                member.Disk.CreateDirectory(Store);
        };
        member.Start();
        cluster.Leader();
        cluster.AwaitOk(member, member.Put("a", "1"));
        member.LosePower();
        member.Disk.Exists(Store).Should().BeTrue();
    }
}
