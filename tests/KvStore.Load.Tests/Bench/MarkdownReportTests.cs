using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class MarkdownReportTests
{
    private readonly ComparedRow _row = new(HeadlineRows.All(), HeadlineRows.All().Rows[0] with { Name = "put" });

    [Fact]
    public void Ratio_IsThatOfTheMedians_WithTheRangeOfTheRounds()
    {
        _row.Turns.AddRange([.. Turns(Side.Etcd, 100, 200, 400), .. Turns(Side.Ours, 300, 500, 200)]);

        MarkdownReport.Section([_row], "etcd").Should().Contain("| put | 200 /s | 300 /s | **1.50** (0.50 to 3.00) |");
    }

    [Fact]
    public void Cost_ThatNoRowHasMeasured_HasNoColumn()
    {
        var result = new Measurement { Figure = 300, OwnMegabytes = 120 };
        _row.Turns.Add(new Turn(Side.Ours, Round: 1) { Result = result });

        var lines = MarkdownReport.Section([_row], "etcd").Split('\n');

        lines.Should().Contain("| Work | etcd | KvStore | Ratio | Anonymous MiB |");
        lines.Should().Contain("| put | – | 300 /s | – | – / 120 |");
    }

    [Fact]
    public void FixedRate_IsHalfOfTheSlowerSides_AndFallingBehindItLosesTheRound()
    {
        _row.Turns.AddRange([.. Turns(Side.Etcd, 900), .. Turns(Side.Ours, 400)]);
        Turn[] paced = [.. Turns(Side.Etcd, 199), .. Turns(Side.Ours, 150)];
        _row.FixedTurns.AddRange(paced.Select(turn => turn with { Rate = _row.FixedRate }));

        var section = MarkdownReport.Section([_row], "etcd");

        _row.FixedRate.Should().Be(200);
        section
            .Should()
            .EndWith("\n\n- KvStore lost round 1 of *put* at the fixed rate: it fell behind the fixed rate.");
    }

    [Fact]
    public void BrokenRound_NamesItsServer_WithoutTheRawError()
    {
        var failure = TrialFailure.LogAndDescribe(new TimeoutException("m1 printed this"));
        _row.Turns.AddRange([new Turn(Side.Etcd, Round: 1) { Failure = failure }, .. Turns(Side.Ours, 300)]);

        var section = MarkdownReport.Section([_row], "etcd");

        section.Should().Contain("| put | – | 300 /s | – |");
        section.Should().EndWith("- etcd lost round 1 of *put*: a step did not end in time.");
    }

    private static IEnumerable<Turn> Turns(Side side, params double[] figures) =>
        figures.Select((figure, index) => new Turn(side, index + 1) { Result = new Measurement { Figure = figure } });
}
