using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// kvctl treats arguments and input lines as bytes, stored one per char. KvStore.Interop.Tests/Terminals tests the same
/// from a real shell.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class BytesTests(OneMember member)
{
    /// <summary>In UTF-8, "voilà" ends with the byte 0xA0, which .NET treats as whitespace when it is a char.</summary>
    [Theory]
    [InlineData("put k voil\u00c3\u00a0", "put", "k", "voil\u00c3\u00a0")]
    [InlineData("put \u0085k\u00a0 \u00a0", "put", "\u0085k\u00a0", "\u00a0")]
    [InlineData(" put\tk \"a\rb\" ", "put", "k", "a\rb")]
    public void Words_AreSplitAtAsciiBlanksAlone(string line, params string[] words) =>
        GoWords.Split(GoText.Trim(line)).Should().Equal(words);

    [Fact]
    public void Line_EndsWithALineFeedAlone()
    {
        using var input = new StringReader("a\rb\r\nc");
        GoLines.TryRead(input, out var line).Should().BeTrue();
        line.Should().Be("a\rb\r");
        GoLines.TryRead(input, out line).Should().BeFalse();
        line.Should().Be("c");
    }

    /// <summary>
    /// If invalid bytes were replaced instead of refused, two different passwords could become equal.
    /// </summary>
    [Theory]
    [InlineData("the password or token", "user", "add", "u:caf\u00e9")]
    [InlineData("the password or token", "--user", "root:caf\u00e9", "get", "a")]
    [InlineData("\"caf\\xe9\"", "user", "add", "caf\u00e9:p")]
    [InlineData("\"caf\\xe9\"", "role", "add", "caf\u00e9")]
    [InlineData("\"/tmp/caf\\xe9\"", "snapshot", "save", "/tmp/caf\u00e9")]
    [InlineData("\"/tmp/caf\\xe9\"", "snapshot", "status", "/tmp/caf\u00e9")]
    public async Task NameOrPath_ThatIsNoUtf8_IsRefused(string named, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, words)).Should().Be(128);
        run.Errors.Should().Be($"Error: {named} is not valid UTF-8; only keys and values may contain other bytes\n");
    }

    [Fact]
    public async Task Export_ToAMistypedDevice_NamesItInTheBytesThatWereTyped()
    {
        var device = GoText.Of("/dev/caf\u00e9");
        var run = new CtlRun();
        (await run.RunAsync("export", "--endpoints=", "--output", device)).Should().Be(128);
        run.Errors.Should().Be($"Error: --output needs the name of a regular file; {device} is no device\n");
    }

    [Fact]
    public async Task Key_ThatIsNoUtf8_IsItself()
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, "put", "caf\u00e9", "\u00a0")).Should().Be(0);
        (await run.RunAtAsync(member.Endpoint, "put", "caf\u00e8", "\u0085")).Should().Be(0);
        (await run.RunAtAsync(member.Endpoint, "get", "--prefix", "caf")).Should().Be(0);
        run.Output.Should().Be("OK\nOK\ncaf\u00e8\n\u0085\ncaf\u00e9\n\u00a0\n");
    }
}
