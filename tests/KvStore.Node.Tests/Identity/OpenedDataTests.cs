namespace KvStore.Node.Tests;

public sealed class OpenedDataTests
{
    /// <summary>Otherwise the directory could later pass for one that etcdutl has restored.</summary>
    [Fact]
    public void Founder_ThatDiesBeforeItsFirstElection_StillKnowsThatItBeganEmpty()
    {
        var founder = TestCluster.Found(1, seed: 1).Members[0];

        founder.LosePower();
        founder.Start();

        founder.Node!.Opened.Should().BeEquivalentTo(new { IsNew = false, HasFounded = true });
    }
}
