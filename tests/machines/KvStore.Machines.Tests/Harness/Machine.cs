using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// A fresh Debian server in a container, with systemd and ssh running. Disposing it simulates a machine that loses both
/// its power and its disk.
/// </summary>
internal sealed class Machine : IAsyncDisposable
{
    private Machine() { }

    public string Name { get; } = Podman.NewName();

    /// <summary>
    /// The host's process ID of the machine's init process, through which the machine's namespaces are reached.
    /// </summary>
    public string ProcessId { get; private set; } = "";

    /// <summary>
    /// Boots a machine. Further options are those of <c>podman run</c>; without <c>--network</c>, the machine has only
    /// loopback.
    /// </summary>
    public static async Task<Machine> StartAsync(string suite = Podman.DefaultSuite, params string[] options)
    {
        var machine = new Machine();
        string[] network = options.Any(option => option.StartsWith("--network", StringComparison.Ordinal))
            ? []
            : ["--network=none"];
        try
        {
            // Without SYS_ADMIN, systemd silently leaves out a unit's ProtectSystem, PrivateTmp and their like.
            // SYS_PTRACE lets root see a service's program.
            await Podman.CommandAsync([
                .. Podman.Run,
                "--detach",
                "--name",
                machine.Name,
                "--systemd=always",
                "--cap-add=SYS_ADMIN,SYS_PTRACE",
                .. network,
                .. options,
                Podman.MachineImage(suite),
            ]);
            machine.ProcessId = (await Podman.CommandAsync("inspect", "--format={{.State.Pid}}", machine.Name)).Trim();
            await machine.ShellAsync(
                "until [ -S /run/systemd/private ]; do sleep 0.2; done; systemctl start multi-user.target"
            );
            return machine;
        }
        catch
        {
            await machine.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs commands as root in /root, in a bash that ends at the first failure.</summary>
    public Task<ProcessResult> AttemptAsync(string commands) =>
        Podman.AttemptAsync("exec", "--workdir=/root", Name, "bash", "-euo", "pipefail", "-c", commands);

    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(string commands) => (await AttemptAsync(commands)).OutputOfSuccess(commands);

    /// <summary>Copies a file or a folder of the host to the machine.</summary>
    public Task CopyAsync(string hostPath, string machinePath) =>
        Podman.CommandAsync("cp", hostPath, $"{Name}:{machinePath}");

    public async ValueTask DisposeAsync() => await Podman.RemoveAsync(Name);
}
