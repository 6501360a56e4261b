using KvStore.Platform;

namespace KvStore.Node.Tests;

public sealed class StoreCheckTests
{
    private const int Keys = 30;

    private readonly TestCluster _cluster = TestCluster.Founded(1, seed: 80, InSmallSteps);
    private readonly TestMember _member;
    private int _reads;
    private bool _lacksDescriptors;

    public StoreCheckTests()
    {
        _member = _cluster.Members[0];
        _member.StoreOptions.BeforeScanStep = OnRead;
        _member.Start();
        _cluster.Leader();
        for (var i = 0; i < Keys; i++)
            _cluster.AwaitOk(_member, _member.Put($"key{i}", "value"));
        _cluster.Run(TimeSpan.FromSeconds(5));
        _reads = 0;
    }

    [Fact]
    public void Check_OfAnIdleMember_ReadsEveryRecord_AndEnds()
    {
        CheckStore();
        _reads.Should().BeGreaterThan(Keys);

        _reads = 0;
        _cluster.Run(TimeSpan.FromSeconds(1));
        _reads.Should().Be(0);
    }

    [Fact]
    public void Check_WithoutFileDescriptors_IsRepeated_AndEndsNoMember()
    {
        _lacksDescriptors = true;
        CheckStore();
        _lacksDescriptors = false;
        _cluster.Run(TimeSpan.FromSeconds(1));

        _member.IsAlive.Should().BeTrue(_member.EndedBecause);
        _reads.Should().BeGreaterThan(Keys);
    }

    private static NodeOptions InSmallSteps(NodeOptions options) => options with { HashRevisionsMax = 4 };

    private void OnRead()
    {
        if (_lacksDescriptors)
            throw new StorageException(StorageFailure.TooManyFiles, "too many open files");
        _reads++;
    }

    private void CheckStore()
    {
        _member.Node!.CheckStore();
        _cluster.Run(TimeSpan.FromSeconds(1));
    }
}
