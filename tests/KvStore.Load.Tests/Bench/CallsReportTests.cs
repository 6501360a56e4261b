using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class CallsReportTests
{
    private static readonly Side[] _both = [Side.Ours, Side.Etcd];

    [Fact]
    public void Summary_CountsRowsAtHalf_AndNamesThoseLostBeyondTheNoise()
    {
        CallResult[] results = [Row("a", 50), Row("b", 51), Row("c", 125), Row("d", 126), Row("e", 1), Row("f", 300)];

        new CallsReport(_both, results)
            .Summary(Side.Etcd)
            .Should()
            .Be(
                "Of 6 rows, 2 take at most half of etcd's processor time. "
                    + "Rows in which etcd leads beyond the noise (a ratio above 1.25): d; f."
            );
    }

    [Fact]
    public void Summary_GoesByTheMedians() =>
        new CallsReport(_both, [Row("a", 900, 40, 45)]).Summary(Side.Etcd).Should().Match("Of 1 rows, 1 take *: none.");

    [Fact]
    public void FailedRow_IsShownAsFailed_AndIsNotCountedAsCheap()
    {
        var failed = new CallResult("a", [new Turn(Side.Ours, 0) { Failure = "a call failed" }]);

        var text = new CallsReport(_both, [failed]).Text();

        text.Should().Contain("\n| a | – | failed | – | – |\n").And.Match("*Of 1 rows, 0 take *: none. Failed: a.");
    }

    [Fact]
    public void EarlierBuild_HasColumnsAndALineOfItsOwn_AndEtcdsLineIsLast()
    {
        var result = new CallResult("a", [.. Row("a", 40).Turns, TurnOf(Side.Earlier, 0, micros: 20, seconds: 4)]);

        var lines = new CallsReport([.. _both, Side.Earlier], [result]).Text().Split('\n');

        lines[2].Should().Be("| a | 20.0 | 100 | 40.0 | **2.00** | **0.25** | **0.40** | **0.50** |");
        lines[^2].Should().Match("Of 1 rows, 0 take at most half of earlier's *: a.");
        lines[^1].Should().Match("Of 1 rows, 1 take at most half of etcd's *: none.");
    }

    /// <summary>etcd takes 100 µs in each round.</summary>
    private static CallResult Row(string name, params double[] ourMicros)
    {
        var ours = ourMicros.Select(static (micros, round) => TurnOf(Side.Ours, round, micros, seconds: 1));
        var etcds = ourMicros.Select(static (_, round) => TurnOf(Side.Etcd, round, micros: 100, seconds: 2));
        return new CallResult(name, [.. ours, .. etcds]);
    }

    private static Turn TurnOf(Side side, int round, double micros, double seconds) =>
        new(side, round)
        {
            Result = new Measurement { Figure = seconds, CpuMicros = micros },
        };
}
