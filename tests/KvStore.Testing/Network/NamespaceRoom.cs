using System.Globalization;

namespace KvStore.Testing;

/// <summary>A set of isolated network namespaces that act as machines. They share one file system.</summary>
/// <param name="trial">Commands that fail if this host cannot create the namespaces.</param>
/// <param name="setup">
/// A script that creates a namespace for each machine, named by its number. The script then prints "ready", and runs
/// until this object is disposed.
/// </param>
/// <param name="needsRoot">
/// If false, a user namespace is used, so any user can run the test. If true, the test can mount disk images.
/// </param>
public abstract class NamespaceRoom(string trial, string setup, bool needsRoot = false) : IDisposable
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(3);

    private static readonly Dictionary<string, string> _variables = new()
    {
        ["PATH"] = string.Join(
            ':',
            new[] { Checkout.Ctl, Checkout.Server, Checkout.Etcdctl }
                .Select(Path.GetDirectoryName)
                .Append(Environment.GetEnvironmentVariable("PATH"))
        ),
        // kvctl's default timeouts of 2 and 5 s are too short for a busy machine.
        ["KVCTL_DIAL_TIMEOUT"] = "30s",
        ["KVCTL_COMMAND_TIMEOUT"] = "60s",
    };

    private readonly TestFolder _folder = new();
    private readonly List<ServerProcess> _started = [];
    private ChildProcess? _hub;

    private string Namespaces => needsRoot ? "-nm" : "-rnm";

    public string PathOf(string name) => _folder.Combine(name);

    public async Task OpenAsync()
    {
        var probe = await ChildProcess.RunAsync("sh", ["-c", $"unshare {Namespaces} sh -c '{trial}'"]);
        Assert.SkipUnless(probe.ExitCode == 0, $"cannot make such a network namespace: {probe.Errors}");
        await File.WriteAllTextAsync(PathOf("hosts"), "");
        _hub = ChildProcess.Start("unshare", [Namespaces, "sh", "-c", setup], folder: _folder.Path);
        await Until.TrueAsync(() => _hub.Output.Length != 0 || _hub.HasExited, _limit);
        _hub.Output.Should().Be("ready\n", _hub.Errors);
    }

    /// <summary>Starts a program on a machine. Disposing this object kills the program.</summary>
    public ServerProcess Start(
        int machine,
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null
    )
    {
        var started = new ServerProcess(
            "nsenter",
            $"machine {machine}",
            2379,
            2380,
            [.. On(machine), program, .. arguments],
            environment
        );
        _started.Add(started);
        started.Start();
        return started;
    }

    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(int machine, string commands)
    {
        var result = await AttemptAsync(machine, commands);
        Assert.True(result.ExitCode == 0, $"{commands}\n{result}");
        return result.Output;
    }

    public Task<ProcessResult> AttemptAsync(int machine, string commands) =>
        ChildProcess.RunAsync(
            "nsenter",
            [
                .. On(machine),
                "bash",
                "-c",
                $"set -euo pipefail\n[ ! -f cluster/kvctl.env ] || . cluster/kvctl.env\n{commands}",
            ],
            environment: _variables,
            limit: _limit
        );

    public void Dispose()
    {
        _started.ForEach(static started => started.Dispose());
        _hub?.Dispose();
        _folder.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>
    /// Writes a line to the standard input of the running script that has created the network namespaces.
    /// </summary>
    protected async Task TellAsync(string line)
    {
        await _hub!.Input.WriteLineAsync(line);
        await _hub.Input.FlushAsync();
    }

    private string[] On(int machine) =>
        [
            "--target",
            _hub!.Id.ToString(CultureInfo.InvariantCulture),
            "--mount",
            .. needsRoot ? [] : new[] { "--user", "--preserve-credentials" },
            "nsenter",
            $"--net=/run/netns/{machine}",
            "env",
            $"--chdir={_folder.Path}",
        ];
}
