using KvStore.Ctl;

namespace KvStore.Archive.Tests;

public sealed class TypedTimeTests
{
    private static readonly DateTime _now = new(2026, 3, 1, 12, 0, 0, DateTimeKind.Utc);

    [Theory]
    [InlineData("2026-03-01T10:01:30Z", "03-01T10:01:30.000000")]
    [InlineData("2026-03-01T10:01:30.123456789Z", "03-01T10:01:30.123456")]
    [InlineData("2026-03-01T11:01:30,5+01:00", "03-01T10:01:30.500000")]
    [InlineData("2026-03-01 11:01 +0100", "03-01T10:01:00.000000")]
    [InlineData("2026-03-01 04:31 -05:30", "03-01T10:01:00.000000")]
    [InlineData(" 2026-03-01 10:01 utc ", "03-01T10:01:00.000000")]
    [InlineData("today 11:01 Europe/Berlin", "03-01T10:01:00.000000")]
    [InlineData("yesterday 23:00Z", "02-28T23:00:00.000000")]
    [InlineData("10:01 UTC", "03-01T10:01:00.000000")]
    [InlineData("23:00 UTC", "02-28T23:00:00.000000")]
    [InlineData("Sun Mar  1 10:01:30 UTC 2026", "03-01T10:01:30.000000")]
    [InlineData("@1772359290.5", "03-01T10:01:30.500000")]
    [InlineData("10m ago", "03-01T11:50:00.000000")]
    [InlineData("1h30m ago", "03-01T10:30:00.000000")]
    [InlineData("1 day 2 hours ago", "02-28T10:00:00.000000")]
    [InlineData("now", "03-01T12:00:00.000000")]
    public void Time_IsRead(string text, string expected) =>
        ArchiveTimes
            .Text(TypedTime.Parse(text, _now, static () => _now.AddHours(-20)))
            .Should()
            .Be($"2026-{expected}Z");

    [Theory]
    [InlineData("2026-03-01 11:01:30 +0100 CET")]
    [InlineData("2026-03-01 04:01:30.000000001 -0600 CST m=+0.000123")]
    [InlineData("2026-03-01 14:01:30 +0400 +04")]
    [InlineData("2026-03-01 10:01:30 +0000 UTC")]
    [InlineData("2026/03/01 10:01:30 UTC")]
    [InlineData("Sun, 01 Mar 2026 10:01:30 GMT")]
    [InlineData("Sun, 01 Mar 2026 11:01:30 +0100")]
    [InlineData("Sunday, 01-Mar-26 10:01:30 UTC")]
    [InlineData("Sun Mar 01 11:01:30 +0100 2026")]
    [InlineData("Sun Mar 1 11:01:30 2026 +0100")]
    [InlineData("Sun 2026-03-01 11:01:30 CET")]
    [InlineData("Sun 2026-03-01 10:01:30 UTC; 1h 58min ago")]
    [InlineData("Mar 01 10:01:30 UTC")]
    [InlineData("Sun Mar  1 05:01:30 EST 2026")]
    [InlineData("Sun Mar  1 07:01:30 PM JST 2026")]
    [InlineData("Sun 01 Mar 2026 12:01:30\u202FAM HST")]
    [InlineData("Sun  1 Mar 07:01:30 -03 2026")]
    [InlineData("Sun 2026-03-01 20:01:30 AEST")]
    [InlineData("2026-03-01 05:01:30 America/New_York")]
    [InlineData("1772359290")]
    public void TimeThatAProgramHasPrinted_IsRead(string text) =>
        TypedTime
            .Parse(text, _now, static () => _now.AddDays(-7))
            .Should()
            .Be(new DateTime(2026, 3, 1, 10, 1, 30, DateTimeKind.Utc));

    [Fact]
    public void TimeWithoutAYear_IsTheLastOne_UnlessTheArchiveHasTwo()
    {
        TypedTime
            .Parse("Dec 31 23:00 UTC", _now, static () => _now.AddDays(-90))
            .Should()
            .Be(new DateTime(2025, 12, 31, 23, 0, 0, DateTimeKind.Utc));
        Invoking(() => TypedTime.Parse("Dec 31 23:00 UTC", _now, static () => _now.AddYears(-2)))
            .Should()
            .Throw<FormatException>()
            .WithMessage("it is ambiguous without a year*");
    }

    [Theory]
    [InlineData("Sun Mar  1 04:01:30 CST 2026", "the zone CST is ambiguous*")]
    [InlineData("Sun 2026-03-01 15:31:30 IST", "the zone IST is ambiguous*")]
    [InlineData("Sun Mar  1 10:01:30 2026", "it is ambiguous without a zone*")]
    [InlineData("2026/03/01 10:01:30", "it is ambiguous without a zone*")]
    [InlineData("Mar 01 10:01:30", "it is ambiguous without a zone*")]
    [InlineData("2025-07-01 10:01 CET", "the zone CET is ambiguous, because Europe/Berlin did not have it*")]
    [InlineData("Tue 2025-07-01 10:01 CET", "the zone CET is ambiguous, because Europe/Berlin did not have it*")]
    [InlineData("Mon 2026-03-01 10:01:30 UTC", "2026-03-01 is a Sunday*")]
    [InlineData("2026-03-01 10:01 +0100 UTC", "it has the two zones*")]
    [InlineData("2026-03-01 10:01 UTC +0100", "it has the two zones*")]
    [InlineData("2026-03-01 13:01 PM UTC", "there is no such time*")]
    [InlineData("2026-03-01 10:01 +0100 PM", "write it like*")]
    [InlineData("2026-03-01 10:01 UTC 2025", "write it like*")]
    [InlineData("2026030110", "write it like*")]
    [InlineData("2026-03-01 10:01", "it is ambiguous without a zone*")]
    [InlineData("10:01", "it is ambiguous without a zone*")]
    [InlineData("10:01Z", "it is ambiguous without a day*")]
    [InlineData("2026-03-01 10:01 CST", "the zone CST is ambiguous*")]
    [InlineData("2026-03-01 10:01 Europe/Nowhere", "the zone Europe/Nowhere is unknown here (is tzdata installed?)*")]
    [InlineData("2025-10-26 02:30 Europe/Berlin", "it is ambiguous, because the clocks were set back*")]
    [InlineData("2026-03-29 02:30 Europe/Berlin", "there is no such time*")]
    [InlineData("2026-02-30 10:01Z", "there is no such time*")]
    [InlineData("2026-03-01 24:01Z", "there is no such time*")]
    [InlineData("2026-03-01 10:01 +99", "there is no such time*")]
    [InlineData("99999999999999999999w ago", "there is no such time*")]
    [InlineData("1 month ago", "the unit month is unknown*")]
    [InlineData("2026-03-01", "write it like*")]
    [InlineData("01/03/2026 10:01Z", "write it like*")]
    [InlineData("10m", "write it like*")]
    [InlineData("", "write it like*")]
    public void AmbiguousOrInvalidTime_IsRefused(string text, string message) =>
        Invoking(() => TypedTime.Parse(text, _now, static () => _now.AddDays(-7)))
            .Should()
            .Throw<FormatException>()
            .WithMessage(message);
}
