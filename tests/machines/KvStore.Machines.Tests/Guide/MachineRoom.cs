using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// An administrator's machine and the servers that it reaches over ssh. Their network has the guide's addresses and no route to anywhere else:
/// it is a bridge inside the administrator's machine. So rooms run side by side, and blocks run without any change.
/// </summary>
internal sealed class MachineRoom(Releases releases) : IAsyncDisposable
{
    /// <summary>Begins every command of the administrator. kvctl's limits of 2 and 5 s are too short for a host that runs twenty machines.</summary>
    private const string Session = """
        cd kvstore
        export KVCTL_DIAL_TIMEOUT=10s KVCTL_COMMAND_TIMEOUT=40s
        [ ! -f settings.sh ] || . ./settings.sh

        """;

    private readonly Dictionary<int, Machine> _servers = [];
    private Machine? _administrator;
    private string _publicKey = "";

    public Machine Administrator => _administrator ?? throw new InvalidOperationException("the room is not open");

    /// <summary>The server at 10.0.0.number.</summary>
    public Machine this[int number] => _servers[number];

    /// <summary>Follows the guide up to a running cluster.</summary>
    public async Task StartClusterAsync(int members = 3)
    {
        await OpenAsync(members);
        await RunBlockAsync("first-start");
    }

    /// <summary>Boots the machines, and follows the guide as far as it concerns only the administrator's machine.</summary>
    public async Task OpenAsync(int members = 3)
    {
        _administrator = await Machine.StartAsync(Podman.DefaultSuite, $"--volume={await releases.FolderAsync()}:/releases:ro");
        await SetUpNetworkAsync(Administrator, "link add room type bridge", "address add 10.0.0.100/24 dev room", "link set room up");
        // Shared connections and quick ciphers save processor time.
        _publicKey = await Administrator.ShellAsync("""
            mkdir -p kvstore .ssh
            printf '%s\n' 'StrictHostKeyChecking accept-new' 'LogLevel error' 'ControlMaster auto' 'ControlPath /run/ssh-%h' 'ControlPersist yes' \
              'KexAlgorithms curve25519-sha256' 'Ciphers aes128-gcm@openssh.com' > .ssh/config
            ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
            cat .ssh/id_ed25519.pub
            """);
        await AddServersAsync([.. Enumerable.Range(1, members)]);
        await RunBlockAsync("install", "PACKAGE=/releases/old.deb");
        await SaveBlockAsync("settings");
        if (members != 3)
            await ShellAsync($"set_members $(seq {members})");
        await RunBlockAsync("certificates");
    }

    public async Task AddServersAsync(params int[] numbers)
    {
        foreach (var number in numbers)
        {
            var server = _servers[number] = await Machine.StartAsync();
            await SetUpNetworkAsync(Administrator, $"link add to{server.ProcessId} type veth peer name eth0 netns {server.ProcessId}", $"link set to{server.ProcessId} master room up");
            await SetUpNetworkAsync(server, $"address add 10.0.0.{number}/24 dev eth0", "link set eth0 up");
            await server.ShellAsync($"mkdir -p .ssh; echo '{_publicKey}' > .ssh/authorized_keys");
        }
    }

    public async Task LoseServerAsync(int number)
    {
        await _servers[number].DisposeAsync();
        _servers.Remove(number);
    }

    /// <summary>Adds a block of the guide to settings.sh.</summary>
    public Task SaveBlockAsync(string name) => ShellAsync($"cat >> settings.sh <<'BLOCK'\n{OperationsGuide.Block(name)}BLOCK");

    /// <summary>Runs a block of the guide that must succeed, and returns its standard output.</summary>
    public Task<string> RunBlockAsync(string name, string variables = "") => ShellAsync($"{variables}\n{OperationsGuide.Block(name)}");

    /// <summary>Runs a block of the guide that must fail, and returns all its output.</summary>
    public Task<string> FailBlockAsync(string name, string variables = "") => FailAsync($"{variables}\n{OperationsGuide.Block(name)}");

    /// <summary>Runs a test's own commands as the administrator. They must succeed.</summary>
    public async Task<string> ShellAsync(string commands)
    {
        var result = await Administrator.AttemptAsync(Session + commands);
        return result.ExitCode == 0 ? result.Output : result.OutputOfSuccess(commands + await JournalsAsync());
    }

    public async Task<string> FailAsync(string commands)
    {
        var result = await Administrator.AttemptAsync(Session + commands);
        Assert.True(result.ExitCode != 0, $"this should have failed:\n{commands}\n{result}");
        return result.Output + result.Errors;
    }

    /// <summary>Repeats a command of the administrator until it succeeds.</summary>
    public Task UntilAsync(string condition) => ShellAsync($"until {condition}; do [ $SECONDS -lt 180 ]; sleep 0.5; done");

    /// <summary>The names of the members that have started and vote.</summary>
    public async Task<string> VotersAsync() =>
        (await ShellAsync("kvctl member list | grep ', started, .*, false$' | cut -d, -f3 | sort | xargs")).Trim();

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_servers.Values.Append(_administrator).OfType<Machine>().Select(machine => machine.DisposeAsync().AsTask()));

    private static async Task SetUpNetworkAsync(Machine machine, params string[] commands)
    {
        foreach (var command in commands)
            await Host.RunAsync("nsenter", ["--net", "--target", machine.ProcessId, "ip", .. command.Split(' ')]);
    }

    private async Task<string> JournalsAsync() => string.Concat(await Task.WhenAll(_servers.Select(async server =>
        $"\n--- journal of {server.Key}\n{(await server.Value.AttemptAsync("journalctl -u kvstore -u etcd -n 8 -o cat")).Output}")));
}
