using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class GoDurationTests
{
    [Theory]
    [InlineData("0", 0)]
    [InlineData("300ms", 300)]
    [InlineData("1.5h", 5_400_000)]
    [InlineData("2h45m", 9_900_000)]
    [InlineData("-1s", -1000)]
    [InlineData("1m0s", 60_000)]
    public void Text_AsGoReadsIt(string text, double millis)
    {
        GoDuration.TryParse(text, out var duration).Should().BeTrue();
        duration.Should().Be(TimeSpan.FromMilliseconds(millis));
    }

    [Theory]
    [InlineData("1ns", 1)]
    [InlineData("-1ns", -1)]
    [InlineData("0.5ns", 0)]
    [InlineData("299ns", 2)]
    [InlineData("+.5us", 5)]
    [InlineData("1.\u00b5s2\u03bcs", 30)]
    [InlineData("4.35s", 43_500_000)]
    [InlineData("0.3333333333333333333h", 20 * TimeSpan.TicksPerMinute)]
    [InlineData("9223372036854775807ns", long.MaxValue / 100)]
    [InlineData("-9223372036854775808ns", long.MinValue / 100)]
    public void Nanoseconds_AreExact_AndBecomeZeroOnlyWhereGoHasZero(string text, long ticks)
    {
        GoDuration.TryParse(text, out var duration).Should().BeTrue();
        duration.Ticks.Should().Be(ticks);
    }

    [Theory]
    [InlineData("5", "")]
    [InlineData("1.2.3s", "")]
    [InlineData("1h5days3m", "days")]
    [InlineData("y", null)]
    public void BadUnit_IsLocated(string text, string? unit)
    {
        GoDuration.TryParse(System.Text.Encoding.UTF8.GetBytes(text), out _, out var badUnit).Should().BeFalse();
        (badUnit is { } range ? text[range] : null).Should().Be(unit);
    }

    [Theory]
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("5x")]
    [InlineData("-")]
    [InlineData("--1s")]
    [InlineData(".s")]
    [InlineData("1.2.3s")]
    [InlineData("9223372036854775808ns")]
    [InlineData("-9223372036854775809ns")]
    [InlineData("99999999999999h")]
    public void Garbage_IsRefused(string text) => GoDuration.TryParse(text, out _).Should().BeFalse();

    [Theory]
    [InlineData(0, "0s")]
    [InlineData(2, "200ns")]
    [InlineData(2_414, "241.4µs")]
    [InlineData(106_595, "10.6595ms")]
    [InlineData(15_000_000, "1.5s")]
    [InlineData(625_000_000, "1m2.5s")]
    [InlineData(36_000_000_000, "1h0m0s")]
    [InlineData(-10_000_000, "-1s")]
    public void Format_WritesAsGoDoes(long ticks, string text) =>
        GoDuration.Format(TimeSpan.FromTicks(ticks)).Should().Be(text);
}
