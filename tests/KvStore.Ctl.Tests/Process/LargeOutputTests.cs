using System.Globalization;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class LargeOutputTests(OneMember member) : IClassFixture<OneMember>
{
    /// <summary>
    /// /proc/PID/io counts a process's write calls. Written a kilobyte at a time, these values would need 4,000 calls.
    /// </summary>
    [Fact]
    public async Task LargeValues_AreWrittenWhole_InFewSystemCalls()
    {
        var value = new string('x', 1_000_000);
        for (var i = 0; i < 4; i++)
            (await new CtlRun().RunAtAsync(member.Endpoint, "put", "large", value)).Should().Be(0);
        var expected = string.Concat(Enumerable.Repeat($"PUT\nlarge\n{value}\n", 4));

        using var child = Kvctl.Plain.Start([.. CtlWords.At(member.Endpoint), "watch", "large", "--rev", "1"]);
        SpinWait
            .SpinUntil(() => child.Output.Length >= expected.Length, Timeouts.Shorter)
            .Should()
            .BeTrue(child.Errors);

        (child.Output == expected).Should().BeTrue();
        var writes = File.ReadLines($"/proc/{child.Id}/io")
            .Single(line => line.StartsWith("syscw:", StringComparison.Ordinal))
            .Split(' ')[1];
        int.Parse(writes, CultureInfo.InvariantCulture).Should().BeLessThan(1000);
    }
}
