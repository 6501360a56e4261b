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
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("5x")]
    [InlineData("99999999999999h")]
    public void Garbage_IsRefused(string text) => GoDuration.TryParse(text, out _).Should().BeFalse();

    [Theory]
    [InlineData(0, "0s")]
    [InlineData(2, "0.2µs")]
    [InlineData(2_414, "241.4µs")]
    [InlineData(106_595, "10.6595ms")]
    [InlineData(15_000_000, "1.5s")]
    [InlineData(625_000_000, "1m2.5s")]
    [InlineData(36_000_000_000, "1h0m0s")]
    [InlineData(-10_000_000, "-1s")]
    public void Format_WritesAsGoDoes(long ticks, string text) =>
        GoDuration.Format(TimeSpan.FromTicks(ticks)).Should().Be(text);
}
