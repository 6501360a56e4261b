using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>kvctl refuses endless input with an error message, after reading only a small part of it.</summary>
[Trait("Tier", "e2e")]
public sealed class HugeInputTests(OneMember member)
{
    private const string TooLarge =
        "Error: rpc error: code = ResourceExhausted desc = trying to send message larger than max";
    private const string LongLine = "Error: a line of standard input is longer than 16777216 bytes\n";

    [Theory]
    [InlineData("put a", "x", 1, TooLarge + " (more than 16777216 vs. 2097152)\n")]
    [InlineData("txn", "x", 3, LongLine)]
    [InlineData("txn --max-request-bytes 100", "mod(\"a\") > \"0\"\n", 1, TooLarge + " (more than 110 vs. 100)\n")]
    [InlineData("watch -i", "x", 3, LongLine)]
    [InlineData("user add somebody --interactive=false", "x", 3, LongLine)]
    [InlineData(
        "get a --cacert /dev/zero",
        "x",
        128,
        "Error: read /dev/zero: file too large for certificates or a key\n"
    )]
    public async Task EndlessInput_IsRefused(string command, string repeated, int exitCode, string error)
    {
        using var input = new EndlessText(repeated);
        var run = new CtlRun { Input = input };
        (await run.RunAtAsync(member.Endpoint, command.Split(' '))).Should().Be(exitCode);
        run.Errors.Should().Be(error);
    }

    [Fact]
    public async Task Value_ALittleTooLarge_GetsItsExactSize()
    {
        using var input = new StringReader(new string('\xff', 3_000_000));
        var run = new CtlRun { Input = input };
        (await run.RunAtAsync(member.Endpoint, "put", "a")).Should().Be(1);
        run.Errors.Should().Be(TooLarge + " (3000008 vs. 2097152)\n");
    }

    private sealed class EndlessText(string repeated) : TextReader
    {
        private int _read;

        public override int Read() =>
            _read < 2 * InputLimit.BytesMin
                ? repeated[_read++ % repeated.Length]
                : throw new InvalidOperationException("the reading does not end");
    }
}
