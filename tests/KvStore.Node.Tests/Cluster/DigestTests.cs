using KvStore.Platform;

namespace KvStore.Node.Tests;

/// <summary>
/// Members compare a digest, which is a running checksum of what they have applied. A member that has lost its digest
/// makes the cluster start a new digest only if replaying its log cannot restore the lost value.
/// </summary>
public sealed class DigestTests
{
    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public void Member_WithoutAStoredDigest_RestartsIt_UnlessItsLogBringsItBack(bool isFlushed, ulong restarts)
    {
        var directory = "";
        var cluster = TestCluster.Found(3, seed: 80, options =>
        {
            directory = options.StoreDirectory;
            return isFlushed ? options with { FlushAfterEntries = 1 } : options;
        });
        var leader = cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(2));
        var before = leader.Status.AppliedIndex;
        var follower = cluster.Members.First(member => member != leader);
        follower.LosePower();
        using (var store = follower.Stores.Open(StoreCatalog.Find(follower.Disk, follower.Stores, directory)!))
        {
            var batch = new StoreBatch();
            batch.Delete("mdigest"u8);
            store.Write(batch);
            store.Flush();
        }

        follower.Start();
        cluster.Run(TimeSpan.FromSeconds(20));

        leader.Status.AppliedIndex.Should().Be(before + restarts);
        follower.Node!.Applied.Digest[^1].Should().Be(leader.Node!.Applied.Digest[^1]);
    }
}
