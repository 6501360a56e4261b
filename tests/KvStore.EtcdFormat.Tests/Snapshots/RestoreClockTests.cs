using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.EtcdFormat.Tests;

public sealed class RestoreClockTests
{
    private static readonly DateTimeOffset _now = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly Revision _backup = new(500);

    /// <summary>A release with another scale would lower the numbers of the clusters that this one restores.</summary>
    [Fact]
    public void Scales_NeverChange()
    {
        RestoreClock.TermAt(_now).Value.Should().Be(63_072_000_000);
        RestoreClock.RevisionAbove(_backup, _now).Value.Should().Be(3_153_600_000_000);
    }

    [Fact]
    public void Revision_In2088_FitsLuasFourteenDigits() =>
        RestoreClock.RevisionAbove(_backup, _now.AddYears(61)).Value.Should().BeLessThan(100_000_000_000_000);

    [Fact]
    public void Revision_OfAnOldBackupSoonAfterARecovery_IsAboveTheWritesSince()
    {
        var restored = RestoreClock.RevisionAbove(_backup, _now);
        var recovered = RestoreClock.RevisionAbove(restored, _now.AddSeconds(1));
        var restoredAgain = RestoreClock.RevisionAbove(_backup, _now.AddSeconds(2));

        recovered.Value.Should().Be(restored.Value + 50_000);
        restoredAgain.Value.Should().Be(recovered.Value + 50_000);
    }

    [Fact]
    public void Revision_ThatAnEarlierReleaseRaised_KeepsRisingInMicroseconds()
    {
        var raised = new Revision(_now.ToUnixTimeMilliseconds() * 1000);

        RestoreClock.RevisionAbove(raised, _now.AddSeconds(1)).Value.Should().Be(raised.Value + 1_000_000);
        RestoreClock.RevisionAbove(raised, _now.AddSeconds(2)).Value.Should().Be(raised.Value + 2_000_000);
    }

    [Theory]
    [InlineData(3_153_600_000_000)]
    [InlineData(5_000_000_000_000_000)]
    public void Revision_AheadOfTheClock_RisesByEtcdsMargin(long highest) =>
        RestoreClock.RevisionAbove(new Revision(highest), _now).Value.Should().Be(highest + 1_000_000_000);

    [Fact]
    public void Term_OfAClockThatWasNeverSet_IsZero() =>
        RestoreClock.TermAt(DateTimeOffset.UnixEpoch).Should().Be(Term.Zero);
}
