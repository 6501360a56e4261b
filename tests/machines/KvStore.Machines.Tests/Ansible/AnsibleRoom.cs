using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// A set of containers: an administrator's machine with Ansible, and servers whose ssh accepts only the administrator's
/// non-root user. Their network is a bridge inside the administrator's container, with the IP addresses that the manual
/// uses and no route to the outside.
/// </summary>
internal sealed class AnsibleRoom : IAsyncDisposable
{
    /// <summary>A command that prints the member's process ID, or 0.</summary>
    public const string Process = "systemctl show -P MainPID kvstore";

    private const string Session = """
        cd
        export LC_ALL=C.UTF-8 KVCTL_DIAL_TIMEOUT=10s KVCTL_COMMAND_TIMEOUT=40s
        [ ! -f cluster/kvctl.env ] || . cluster/kvctl.env

        """;

    /// <summary>
    /// Ansible settings that only save processor time: no compression, no search for Python, no busy waiting, and one
    /// connection to each server.
    /// </summary>
    private const string LowCpuSettings = """
        [defaults]
        interpreter_python = /usr/bin/python3
        internal_poll_interval = 0.02
        [ssh_connection]
        ssh_args = -o ControlMaster=auto -o ControlPersist=30m
        """;

    /// <summary>
    /// A script that writes keys and records each acknowledged key. Its endpoints include every address that a member
    /// may get.
    /// </summary>
    private const string Writer = """
        export KVCTL_ENDPOINTS=$(echo https://10.0.0.{1..4}:2379 | tr ' ' ,) KVCTL_DIAL_TIMEOUT=5s KVCTL_COMMAND_TIMEOUT=5s
        until [ -e stop-writing ]; do
          key=load/$EPOCHREALTIME
          kvctl put "$key" "$key" && echo "$key" >> acknowledged
          sleep 0.5
        done
        rm stop-writing
        """;

    private static readonly string _image = Release.Suites[0] + "-ansible";

    private readonly SortedDictionary<int, Machine> _servers = [];
    private Machine? _administrator;
    private string _publicKey = "";

    /// <summary>The server at 10.0.0.number.</summary>
    public Machine this[int number] => _servers[number];

    private Machine Administrator => _administrator ?? throw new InvalidOperationException("the room is not open");

    /// <summary>Boots the machines, installs as the manual says, and saves its inventory.</summary>
    public async Task OpenAsync(Releases releases, params int[] servers)
    {
        _administrator = await Machine.StartAsync(_image, $"--volume={await releases.FolderAsync()}:/releases:ro");
        // Fix the bridge's MAC address. Otherwise it borrows a port's address, which changes as servers come and go.
        await SetUpNetworkAsync(
            Administrator,
            "link add room address 02:00:00:00:00:64 type bridge",
            "address add 10.0.0.100/24 dev room",
            "link set room up"
        );
        using var folder = new TestFolder();
        await Host.RunAsync(
            Path.Combine(Checkout.Root, "deploy/package/make-collection.sh"),
            "",
            Releases.OldVersion,
            folder.Path
        );
        await Administrator.CopyAsync(folder.Path, "/release");
        await Administrator.ShellAsync("chmod -R a+rX /release; ln -s /releases/old.deb /release/kvstore_1_amd64.deb");
        _publicKey = await ShellAsync(
            """
            mkdir .ssh group_vars
            printf '%s\n' 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel error' > .ssh/config
            ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
            touch acknowledged
            cat .ssh/id_ed25519.pub
            """
        );
        await SaveAsync("ansible.cfg", LowCpuSettings);
        await ShellAsync($"RELEASE=/release\n{AnsibleManual.Block("install")}");
        await SaveAsync("inventory.yml", AnsibleManual.Block("inventory"));
        foreach (var number in servers)
            await AddServerAsync(number);
    }

    public async Task AddServerAsync(int number)
    {
        var server = _servers[number] = await Machine.StartAsync(_image);
        var link = "to" + server.ProcessId;
        await SetUpNetworkAsync(
            Administrator,
            $"link add {link} type veth peer name eth0 netns {server.ProcessId}",
            $"link set {link} master room up"
        );
        await SetUpNetworkAsync(server, $"address add 10.0.0.{number}/24 dev eth0", "link set eth0 up");
        await server.ShellAsync($"mkdir ~admin/.ssh; echo '{_publicKey}' > ~admin/.ssh/authorized_keys");
    }

    /// <summary>The server vanishes without closing its connections.</summary>
    public async Task LoseServerAsync(int number)
    {
        await SetUpNetworkAsync(_servers[number], "link delete eth0");
        await _servers[number].DisposeAsync();
        _servers.Remove(number);
    }

    public Task SetHostsAsync(params int[] numbers) =>
        ShellAsync(
            $$"""
            sed -i '/ansible_host/d' inventory.yml
            for n in {{string.Join(
                ' ',
                numbers
            )}}; do echo "    member$n: {ansible_host: 10.0.0.$n}"; done >> inventory.yml
            """
        );

    /// <summary>Writes the inventory's group variables, and replaces any earlier ones.</summary>
    public Task SetAsync(string yaml = "{}") => SaveAsync("group_vars/kvstore.yml", yaml);

    public Task SaveAsync(string file, string text) => ShellAsync($"cat > {file} <<'END'\n{text}\nEND");

    /// <summary>
    /// Runs a playbook to its end, and returns its output. <paramref name="variables"/> sets shell variables.
    /// </summary>
    public Task<string> PlayAsync(string name, string variables = "") => ShellAsync(Command(name, variables));

    /// <summary>Runs a playbook that must change nothing, and restart no member.</summary>
    public async Task<string> RepeatAsync(string name, string variables = "")
    {
        const string State = $"{Process}; find /etc -path '/etc/kvstore/*' -type f -exec sha256sum {{}} + | sort";
        var before = await OnEachAsync(State);
        var output = await PlayAsync(name, variables);
        output.Should().Contain("changed=0").And.NotMatchRegex("changed=[1-9]");
        (await OnEachAsync(State)).Should().Equal(before);
        return output;
    }

    /// <summary>Runs a playbook that must fail for this reason, and returns its output.</summary>
    public async Task<string> FailAsync(string name, string reason, string variables = "", string flags = "")
    {
        var result = await AttemptAsync($"{Command(name, variables)} {flags}");
        if (result.ExitCode == 0 || !result.Output.Contains(reason, StringComparison.Ordinal))
            Assert.Fail(
                $"{name} should fail with '{reason}', but its exit code is {result.ExitCode}:\n{result.Output}"
            );
        return result.Output;
    }

    /// <summary>Runs a playbook that must fail for this reason before it has stopped or started a member.</summary>
    public async Task RefuseAsync(string name, string reason, string variables = "", string flags = "")
    {
        var processes = await OnEachAsync(Process);
        await FailAsync(name, reason, variables, flags);
        (await OnEachAsync(Process)).Should().Equal(processes);
    }

    /// <summary>
    /// Runs a playbook on one host at a time, and kills it when the given task first reports the given result.
    /// </summary>
    public async Task InterruptAsync(string name, string task, string variables = "", string result = "changed")
    {
        await SaveAsync("play.sh", Command(name, variables));
        await ShellAsync(
            $$"""
            rm -f output; mkfifo output
            ANSIBLE_FORKS=1 PYTHONUNBUFFERED=1 setsid bash play.sh > output < /dev/null &
            exec < output
            until [[ "${line:-}" = 'TASK [{{task}}]'* ]]; do read -r line; echo "$line"; done
            until [[ "$line" = {{result}}:* ]]; do read -r line; echo "$line"; [[ "$line" != TASK* ]]; done
            kill -KILL -- -$!
            """
        );
    }

    public async Task StartWriterAsync()
    {
        await SaveAsync("writer.sh", Session + Writer);
        await ShellAsync("sudo systemd-run --uid admin --collect bash ~/writer.sh");
    }

    public async Task StopWriterAsync()
    {
        await ShellAsync("touch stop-writing");
        await UntilAsync("[ ! -e stop-writing ]");
    }

    /// <summary>
    /// Asserts that exactly the given servers are voters, that writes go on, and that each server has every
    /// acknowledged write.
    /// </summary>
    public async Task ExpectMembersAsync(params int[] numbers)
    {
        await UntilAsync("now=$(wc -l < acknowledged); [ $now -ge ${goal:=$((now + 1))} ]");
        var listed = await ShellAsync("kvctl member list | cut -d, -f2,3,6 | sort");
        listed.Should().Be(string.Concat(numbers.Select(number => $" started, member{number}, false\n")));
        var lost = await ShellAsync(
            $$"""
            touch undone
            sort acknowledged | comm -23 - undone > expected
            for n in {{string.Join(' ', numbers)}}; do
              KVCTL_ENDPOINTS=https://10.0.0.$n:2379 kvctl get load/ --prefix --print-value-only | sort | comm -13 - expected
            done
            """
        );
        lost.Should().BeEmpty();
    }

    public Task EnableAuthenticationAsync() =>
        ShellAsync("kvctl user add root:password-of-root; kvctl user grant-role root root; kvctl auth enable");

    public Task MoveLeaderAsync(int number) =>
        ShellAsync($"kvctl move-leader $(kvctl member list | grep member{number} | cut -d, -f1)");

    /// <summary>
    /// Adds a systemd drop-in that fails a member's start if the environment variable PLANTED is set. This gives tests
    /// a setting that passes every validation but breaks the restart.
    /// </summary>
    public Task PlantFailingStartAsync() =>
        OnEachAsync(
            """
            mkdir -p /etc/systemd/system/kvstore.service.d
            printf '[Service]\nExecStartPre=/usr/bin/test -z "${PLANTED}"\n' > /etc/systemd/system/kvstore.service.d/planted.conf
            systemctl daemon-reload
            """
        );

    /// <summary>The output of a command on each server, in the order of their numbers.</summary>
    public Task<string[]> OnEachAsync(string command) =>
        Task.WhenAll(_servers.Values.Select(async server => (await server.ShellAsync(command)).Trim()));

    /// <summary>Runs commands as the administrator. They must succeed.</summary>
    public async Task<string> ShellAsync(string commands) => (await AttemptAsync(commands)).OutputOfSuccess(commands);

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(
            _servers.Values.Append(_administrator).OfType<Machine>().Select(machine => machine.DisposeAsync().AsTask())
        );

    private static string Command(string playbook, string variables) =>
        $"exec 2>&1; set -a; {variables}\n{AnsibleManual.Block(playbook)}";

    private Task<string> UntilAsync(string condition) =>
        ShellAsync($"until {condition}; do [ $SECONDS -lt 180 ]; sleep 0.2; done");

    private Task<ProcessResult> AttemptAsync(string commands) =>
        Podman.AttemptAsync(
            "exec",
            Administrator.Name,
            "runuser",
            "-u",
            "admin",
            "--",
            "bash",
            "-euo",
            "pipefail",
            "-c",
            Session + commands
        );

    private static async Task SetUpNetworkAsync(Machine machine, params string[] commands)
    {
        foreach (var command in commands)
            await Host.RunAsync("nsenter", ["--net", "--target", machine.ProcessId, "ip", .. command.Split(' ')]);
    }
}
