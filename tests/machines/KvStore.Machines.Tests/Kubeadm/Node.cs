using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// A node of Kubernetes at 10.0.0.number, as tests/machines/kubeadm/nodes.sh starts it, with the files of the release.
/// </summary>
internal sealed class Node(int number) : IAsyncDisposable
{
    /// <summary>The checks of kubeadm that depend on the host's kernel.</summary>
    public const string IgnoredChecks = "SystemVerification,FileContent--proc-sys-net-ipv4-ip_forward";

    /// <summary>
    /// The shell preamble of every command. kvctl's default timeouts of 2 and 5 s are too short for a host that runs
    /// three control planes.
    /// </summary>
    private const string Session = """
        export KVCTL_DIAL_TIMEOUT=10s KVCTL_COMMAND_TIMEOUT=40s
        [ ! -f settings.sh ] || . ./settings.sh

        """;

    private static readonly string _scripts = Path.Combine(Checkout.Root, "tests/machines/kubeadm");

    private static readonly Dictionary<string, string> _blocks = ShellText.BlocksOf("docs/operate/kubeadm.md");

    public string Container { get; } = Podman.NewName();

    public string Name => $"node{number}";

    public string Address => $"10.0.0.{number}";

    public static string Block(string name) => _blocks[name];

    /// <summary>
    /// Boots the node, and attaches it to the network bridge in the container <paramref name="hub"/>, which may be the
    /// node's own container. The options are passed to podman.
    /// </summary>
    public async Task StartAsync(string hub, params string[] options)
    {
        await Host.RunAsync(
            Path.Combine(_scripts, "nodes.sh"),
            [
                "start",
                Container,
                $"{number}",
                hub,
                Release.Mount,
                $"--volume={Path.GetDirectoryName(Checkout.Etcd)}:/opt/etcd:ro",
                .. options,
            ]
        );
        await ShellAsync(
            $"ln -s /release/* .; cat > settings.sh <<'BLOCK'\nVERSION={Release.Version}\n{_blocks["settings"]}BLOCK"
        );
    }

    /// <summary>
    /// Adds the test's settings to the kubeadm.yaml that the manual's commands have written, and runs `kubeadm init`.
    /// Returns kubeadm's output.
    /// </summary>
    /// <param name="address">The API server's address, if it is not <see cref="Address"/>.</param>
    public async Task<string> InitAsync(string? address = null)
    {
        await ShellAsync(
            $$"""
            echo "kubernetesVersion: $(kubeadm version -o short)" >> kubeadm.yaml
            cat >> kubeadm.yaml <<'YAML'
            {{await File.ReadAllTextAsync(Path.Combine(_scripts, "settings.yaml"))}}---
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: InitConfiguration
            localAPIEndpoint: {advertiseAddress: "{{address ?? Address}}"}
            nodeRegistration: {ignorePreflightErrors: [{{IgnoredChecks}}], kubeletExtraArgs: [{name: node-ip, value: "{{address
                ?? Address}}"}]}
            YAML
            """
        );
        return await RunBlockAsync("init");
    }

    /// <summary>Runs a command block of the manual that must succeed, and returns its standard output.</summary>
    public Task<string> RunBlockAsync(string name, string variables = "") =>
        ShellAsync($"{variables}\n{_blocks[name]}");

    public Task<ProcessResult> AttemptBlockAsync(string name, string variables = "") =>
        AttemptAsync($"{variables}\n{_blocks[name]}");

    /// <summary>Runs commands that must succeed, as root in /root, and returns their standard output.</summary>
    public async Task<string> ShellAsync(string commands)
    {
        var result = await AttemptAsync(commands);
        return result.ExitCode == 0 ? result.Output : result.OutputOfSuccess($"on {Name}: {commands}");
    }

    /// <summary>Repeats a command until it succeeds. The last attempt shows its errors.</summary>
    public Task UntilAsync(string condition, string definitions = "") =>
        ShellAsync(
            $"{definitions}until {{ {condition}; }} &> /dev/null; do [ $SECONDS -lt 300 ] || {{ {condition}; exit; }}; sleep 1; done"
        );

    /// <summary>Waits until this node's API server is ready, which includes its store.</summary>
    public Task UntilReadyAsync() =>
        UntilAsync($"curl -fsS --max-time 10 --cacert $K/pki/ca.crt https://{Address}:6443/readyz");

    /// <summary>Returns the name of the executable that the member runs, which tells KvStore from etcd.</summary>
    public async Task<string> ProgramAsync() =>
        Path.GetFileName((await ShellAsync("readlink /proc/$(pgrep -x etcd)/exe")).Trim());

    /// <summary>
    /// Writes the last log lines of the kubelet, the member and the API server to the test's output, and removes the
    /// node.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        var logs = await AttemptAsync(
            "tail -n 15 /var/log/kubelet.log /var/log/pods/kube-system_{etcd,kube-apiserver}-*/*/*.log | cut -c1-400"
        );
        TestContext.Current.TestOutputHelper?.WriteLine($"--- {Name}\n{logs.Output}");
        await Podman.RemoveAsync(Container);
    }

    public Task<ProcessResult> AttemptAsync(string commands) =>
        Podman.AttemptAsync(
            "exec",
            "--workdir=/root",
            Container,
            "timeout",
            "540",
            "bash",
            "-euo",
            "pipefail",
            "-c",
            Session + commands
        );
}
