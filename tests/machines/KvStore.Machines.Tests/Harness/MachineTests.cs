namespace KvStore.Machines.Tests;

/// <summary>Checks the assumptions that the other tests make about a fresh machine.</summary>
public sealed class MachineTests
{
    [Fact]
    public async Task FreshMachine_HasNoProductAndNoNetwork_AndEnforcesAUnitsProtection()
    {
        await using var machine = await Machine.StartAsync();
        (await machine.ShellAsync("systemctl is-active ssh; ls /sys/class/net | grep -c eth || true"))
            .Should()
            .Be("active\n0\n");
        (await machine.AttemptAsync("command -v kvstore kvctl dotnet")).Output.Should().BeEmpty();
        (await machine.AttemptAsync("systemd-run --pipe -p ProtectSystem=strict touch /etc/file"))
            .Errors.Should()
            .Contain("Read-only file system");
    }
}
