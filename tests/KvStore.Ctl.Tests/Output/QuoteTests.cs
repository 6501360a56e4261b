namespace KvStore.Ctl.Tests;

/// <summary>The expected texts are those of Go's `%q`.</summary>
public sealed class QuoteTests
{
    [Theory]
    [InlineData("", "")]
    [InlineData("a \"b\" \\ ~", "a \\\"b\\\" \\\\ ~")]
    [InlineData("\0\u0006\a\b\t\n\v\f\r\u000e\u007f", @"\x00\x06\a\b\t\n\v\f\r\x0e\x7f")]
    [InlineData("é€😀", "é€😀")]
    [InlineData("\u0080\u00a0\u2028\U000e0001", @"\u0080\u00a0\u2028\U000e0001")]
    public void Quote_OfUtf8_EscapesWhatIsNotPrintable(string text, string expected) =>
        GoText.Quote(GoText.Of(text)).Should().Be($"\"{GoText.Of(expected)}\"");

    [Fact]
    public void Quote_OfOtherBytes_EscapesEach() =>
        GoText.Quote(GoText.OfBytes([0xff, 0xe2, 0x82, (byte)'a', 0xc3])).Should().Be("\"\\xff\\xe2\\x82a\\xc3\"");
}
