using KvStore.Client;
using KvStore.Ctl;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

/// <summary>
/// An ordinary key under a lock's prefix blocks all waiters. `kvctl lock` and `kvctl elect` must report that key.
/// </summary>
public sealed class BlockedLockTests : ServerFixture
{
    [Theory]
    [InlineData("lock door")]
    [InlineData("elect door me")]
    public async Task KeyWithoutALease_EndsTheCommand(string line)
    {
        await Client.Kv.PutAsync("door/colour", "red");
        using var command = Start(line);

        (await command.Ended.WaitAsync(Timeouts.Usual)).Should().Be(ExitCode.Error);
        command.Printed.Should().Contain("door/colour");
    }

    [Theory]
    [InlineData("lock door")]
    [InlineData("elect door me")]
    public async Task KeyWithALease_IsAwaitedWithAWarning(string line)
    {
        var lease = await Client.Lease.GrantAsync(TimeSpan.FromHours(1));
        await Client.Kv.PutAsync("door/colour", "red", new PutOptions { Lease = lease });
        using var command = Start(line);

        await UntilPrintedAsync("blocked by the key door/colour");
        await Client.Lease.RevokeAsync(lease);
        await UntilPrintedAsync("\ndoor/");
        await command.InterruptAsync();
        (await command.Ended.WaitAsync(Timeouts.Usual)).Should().Be(ExitCode.Success);

        Task UntilPrintedAsync(string text) =>
            Until.TrueAsync(
                () => command.Printed.Contains(text, StringComparison.Ordinal),
                details: () => command.Printed
            );
    }

    private RunningCommand Start(string line) => new([.. CtlWords.At(Server.Endpoint), .. line.Split(' ')]);
}
