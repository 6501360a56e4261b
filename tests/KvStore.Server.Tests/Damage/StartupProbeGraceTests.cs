namespace KvStore.Server.Tests;

public sealed class StartupProbeGraceTests
{
    private const string Kubelet = "kube-probe/1.34";

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(Kubelet, false, "---+--")]
    [InlineData(Kubelet, true, "------")]
    [InlineData("curl/8.0", false, "------")]
    public void Readiness_SucceedsOnce_OnlyForAKubeletThatProbesNoLiveness(
        string prober,
        bool probesLiveness,
        string expected
    )
    {
        var grace = new StartupProbeGrace(_time);
        var signs = "";
        while (signs.Length < expected.Length)
        {
            signs += grace.Passes(prober, isOK: false) ? '+' : '-';
            _time.Advance(TimeSpan.FromSeconds(10));
            if (probesLiveness)
                grace.Passes(prober, isOK: true).Should().BeTrue();
        }

        signs.Should().Be(expected);
    }
}
