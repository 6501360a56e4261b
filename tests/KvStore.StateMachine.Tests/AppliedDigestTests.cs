using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Protocol.Commands;

namespace KvStore.StateMachine.Tests;

public sealed class AppliedDigestTests : IDisposable
{
    private readonly Machine _one = new();
    private readonly Machine _other = new();

    public void Dispose()
    {
        _one.Dispose();
        _other.Dispose();
    }

    [Fact]
    public void SameEntries_InOtherBatchesAndAcrossARestart_GiveTheSameDigest()
    {
        _other.CommitsEachEntry = false;
        Both(static machine => machine.Put("earlier", "1"));
        Both(RestartDigest);
        Both(static machine => machine.Grant(lease: 7, ttl: 60));
        Both(static machine => machine.Put("b", "1", lease: 7));
        Both(static machine => machine.Put("a", "1", lease: 7));
        _one.Restart();
        Both(static machine => machine.Revoke(7));
        _one.Applier.Digest[^1].Should().Be(_other.Applier.Digest[^1]);
    }

    [Fact]
    public void Branch_InOneByteOfAValue_ShowsAfterWritesACompactionAndRestarts()
    {
        Both(RestartDigest);
        _one.Put("k", "a");
        _other.Put("k", "b");
        for (var i = 0; i < 100; i++)
            Both(static machine => machine.Put("later", "same"));
        Both(static machine => machine.Compact(100));
        Both(static machine => machine.Restart());
        ShouldDiffer();
    }

    [Fact]
    public void Branch_ThatChangesNoKey_Shows()
    {
        Both(RestartDigest);
        _one.Grant(lease: 1, ttl: 60);
        _other.Grant(lease: 2, ttl: 60);
        ShouldDiffer();
    }

    [Fact]
    public void SampledValue_ThatDifferedBeforeTheDigestBegan_Shows()
    {
        _one.Put("k", "a");
        _other.Put("k", "b");
        Both(RestartDigest);
        ShouldDiffer();
    }

    [Fact]
    public void Store_ThatAnOlderReleaseHasAdvanced_HasNoDigest_UntilAllRestartIt()
    {
        Both(RestartDigest);
        _one.Revoke(7);
        var batch = new StoreBatch();
        MetaRecords.PutConsistent(batch, _one.Applier.State.Index, _one.Applier.State.Term);
        _other.Store.Write(batch);
        _other.Restart();
        Both(static machine => machine.Put("k", "1"));
        _other.Applier.Digest.Should().BeEmpty();

        Both(RestartDigest);
        _other.Applier.Digest.Should().Equal(_one.Applier.Digest.Single());
    }

    [Fact]
    public void Points_AreAtEverRounderIndexes()
    {
        RestartDigest(_one);
        while (_one.Applier.State.Index.Value < 45)
            _one.Put("k", "1");
        _one.Applier.Digest.Select(static point => point.Index.Value).Should().Equal(32, 40, 44, 45);
    }

    /// <summary>
    /// Members compare a checksum of what they have applied. If a release computed it differently, a mixed cluster
    /// would wrongly report that its members' data differs.
    /// </summary>
    [Fact]
    public void Checksum_IsTheSameInEveryRelease()
    {
        for (var i = 0; i < 50; i++)
            _one.Put($"k{i}", new string('v', 2000 * i));
        RestartDigest(_one);
        _one.Put("k", "1");
        _one.Delete("k");
        _one.Applier.Digest[^1].Checksum.Should().Be(3570415306);
    }

    private static void RestartDigest(Machine machine)
    {
        var attributes = new MemberAttributes { RestartsDigest = true };
        machine.Apply(Machine.Entry(machine.Applier.State.Index.Next.Value, CommandKind.MemberAttributes, attributes));
    }

    private void Both(Action<Machine> act)
    {
        act(_one);
        act(_other);
    }

    private void ShouldDiffer()
    {
        _one.Applier.Digest[^1].Index.Should().Be(_other.Applier.Digest[^1].Index);
        _one.Applier.Digest[^1].Checksum.Should().NotBe(_other.Applier.Digest[^1].Checksum);
    }
}
