using KvStore.Platform.Linux;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests the EnvironmentFile syntax of systemd.exec(5). tests/machines compares the parser with systemd itself.
/// </summary>
public sealed class EnvironmentFileTests
{
    [Theory]
    [InlineData("  A = b c  \r\n", "b c", "")]
    [InlineData("# A=1\n; A=2\nA=3\nA=4", "4", "")]
    [InlineData("A='b \\ \"c'", "b \\ \"c", "")]
    [InlineData("A=\"b \\\" \\n $c\"", "b \" \\n $c", "")]
    [InlineData("A={\"b\": 1}", "{\"b\": 1}", "")]
    [InlineData("A=b\\\nc\\ ", "bc ", "")]
    [InlineData("A=\"b\" 'c'd", "bcd", "")]
    [InlineData("A=b#c", "b#c", "")]
    [InlineData("A=\"b # c\"", "b # c", "")]
    [InlineData("A=", "", "")]
    [InlineData("\nA=b # c", "b # c", "line 2: systemd keeps the comment")]
    [InlineData("A=\"b\" # c", "b# c", "line 1: systemd keeps the comment")]
    [InlineData("A=\"b\nC=d\n", "b\nC=d\n", "is not closed")]
    [InlineData("A=\"b\nC=\"d\"", "b\nC=d\"", "is not closed")]
    [InlineData("export A=b", null, "is not the name of a variable")]
    [InlineData("\uFEFFA=b", null, "byte order mark")]
    [InlineData("\uFEFF# a comment", null, "byte order mark")]
    [InlineData("A: b", null, "ignores a line without")]
    [InlineData("# c \\\nA=b", "b", "ends with a backslash")]
    public void Line_IsReadAsSystemdDoes(string text, string? value, string problem)
    {
        var file = new EnvironmentFile(text);
        file.Values.GetValueOrDefault("A").Should().Be(value);
        if (problem.Length == 0)
            file.Problems.Should().BeEmpty();
        else
            file.Problems.Should().ContainSingle().Which.Should().Contain(problem);
    }

    [Fact]
    public void With_ReplacesTheLastAssignment_AndKeepsOtherLines()
    {
        var file = new EnvironmentFile("A=1\r\n# note\nA=\"2\n3\"\nB=4");
        file.With("A", "x").Text.Should().Be("# note\nA=x\nB=4\n");
        file.With("A", null).With("C", "").Text.Should().Be("# note\nB=4\nC=\n");
        file.With("B", "4").Text.Should().Be(file.Text);
        Assert.All([" a # b ", "\"'\\$`", "ä;"], value => file.With("A", value).Values["A"].Should().Be(value));
    }

    [Theory]
    [InlineData("3MB", 3_000_000)]
    [InlineData("1.5MiB", 1_572_864)]
    [InlineData("0x1B", 27)]
    public void FlagOfBytes_TakesAUnit(string text, int bytes)
    {
        using var call = new CtlRun().Parse("get", "k", "--max-request-bytes", text);
        GlobalFlags.SendBytesMax(call.Line).Should().Be(bytes);
    }
}
