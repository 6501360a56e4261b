using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// The files and blocks of docs/operate/compose.md. podman-compose stands in for <c>docker compose</c>.
/// </summary>
/// <remarks>
/// The tests put Debian's etcd into an image of their own, with the user, paths and defaults from the source of
/// Bitnami's image for 3.5.
/// </remarks>
public sealed class ComposeTests : IAsyncLifetime
{
    private const string OurImage = "localhost/kvstore-etcd:latest";

    private static readonly Dictionary<string, string> _blocks = ShellText.BlocksOf("docs/operate/compose.md");

    private readonly string _project = Podman.NewName();
    private readonly TestFolder _folder = new();

    private string EtcdImage => $"localhost/{_project}";

    public async ValueTask InitializeAsync()
    {
        await Release.LoadEtcdImageAsync();
        await Host.RunAsync(
            Path.Combine(Checkout.Root, "tests/machines/image.sh"),
            EtcdImage,
            Checkout.Etcd,
            Checkout.Etcdctl
        );
    }

    public async ValueTask DisposeAsync()
    {
        await AttemptAsync("docker compose down --volumes");
        await Podman.AttemptAsync("network", "rm", "--force", _project + "_default");
        await Podman.AttemptAsync("rmi", EtcdImage);
        _folder.Dispose();
    }

    [Fact]
    public async Task EtcdsStyle_WithOnlyTheImageChanged_KeepsTheData()
    {
        const string variables = "MEMBERS='etcd1 etcd2 etcd3' DATA=/etcd-data\n";
        await UpAsync(_blocks["official"].Replace(OurImage, EtcdImage, StringComparison.Ordinal));
        await UntilAsync("on etcd1 etcdctl endpoint health --cluster");
        var members = await ShellAsync("on etcd1 etcdctl member list");
        await ShellAsync("on etcd1 etcdctl put a old; on etcd1 etcdctl put a new");

        await BackUpAsync(variables);
        await ReplaceAsync(variables, _blocks["official"]);

        (await ShellAsync("on etcd3 kvctl member list")).Should().Be(members);
        (await ShellAsync("on etcd2 etcdctl get a --rev 2; on etcd3 etcdctl get a")).Should().Be("a\nold\na\nnew\n");
        await Podman.CommandAsync("healthcheck", "run", _project + "_etcd1_1");
    }

    [Fact]
    public async Task BitnamisStyle_WithTheAddedSettings_KeepsTheDataAndThePassword()
    {
        const string variables = "MEMBERS=etcd1 DATA=/bitnami/etcd/data\n";
        await Podman.CommandAsync(
            "volume",
            "create",
            "--opt=o=uid=1001",
            "--label=io.podman.compose.project=" + _project,
            _project + "_etcd1"
        );
        await UpAsync(_blocks["bitnami"].Replace(OurImage, EtcdImage, StringComparison.Ordinal));
        await UntilAsync("on etcd1 etcdctl put a b");
        await BackUpAsync(variables);
        await ShellAsync("on etcd1 etcdctl user add root:secret; on etcd1 etcdctl auth enable");

        await ReplaceAsync(variables, WithBitnamisVariables(_blocks["bitnami"]));

        (await ShellAsync("on etcd1 etcdctl --user root:secret get a")).Should().Be("a\nb\n");
        (await ShellAsync("on etcd1 etcdctl --user root:secret endpoint health 2>&1")).Should().Contain("is healthy");
        (await AttemptAsync("on etcd1 etcdctl get a")).Errors.Should().Contain("user name is empty");
    }

    [Fact]
    public async Task BitnamisStyle_OnANewVolume_StartsWithoutTheUser()
    {
        await UpAsync(Regex.Replace(_blocks["bitnami"], " *user: .*\n", ""));

        await UntilAsync("on etcd1 etcdctl put a b");
        (await ShellAsync("on etcd1 etcdctl get a")).Should().Be("a\nb\n");
    }

    private static string WithBitnamisVariables(string file) =>
        file.Replace(
            "environment:\n",
            "environment:\n      ETCD_ROOT_PASSWORD: secret\n      ALLOW_NONE_AUTHENTICATION: 'no'\n",
            StringComparison.Ordinal
        );

    private async Task UpAsync(string file)
    {
        await File.WriteAllTextAsync(_folder.Combine("compose.yaml"), file);
        await ShellAsync("docker compose up -d");
    }

    // podman-compose exits with 0 even if a command fails, so check the output instead.
    private async Task BackUpAsync(string variables) =>
        (await ShellAsync(variables + _blocks["backup"])).Should().Contain("Snapshot saved");

    /// <summary>Runs steps 2 and 3 of "Keep the data" in docs/operate/compose.md.</summary>
    private async Task ReplaceAsync(string variables, string file)
    {
        await File.WriteAllTextAsync(_folder.Combine("compose.yaml"), file);
        await ShellAsync(variables + _blocks["replace"]);
        var members = (await ShellAsync(variables + "echo $MEMBERS")).Trim().Split(' ');
        foreach (var member in members)
            await UntilAsync($"logs {member} | grep 'compared the state after the takeover'");
        (await ShellAsync(variables + _blocks["finish"]))
            .Should()
            .Contain("removed etcd's files", Exactly.Times(members.Length));
    }

    private Task<string> UntilAsync(string command) => ShellAsync(ShellText.Until(command));

    private async Task<string> ShellAsync(string commands) => (await AttemptAsync(commands)).OutputOfSuccess(commands);

    private Task<ProcessResult> AttemptAsync(string commands)
    {
        var limits = string.Join(
            ' ',
            Podman.Run.Where(option => option.StartsWith("--ulimit", StringComparison.Ordinal))
        );
        return Host.AttemptAsync(
            "bash",
            "-euo",
            "pipefail",
            "-c",
            $$"""
            cd '{{_folder.Path}}'
            docker() { podman-compose --podman-args=--runtime=runc '--podman-run-args=--pull=never {{limits}}' -p {{_project}} "${@:2}"; }
            on() { podman --runtime=runc exec {{_project}}_$1_1 "${@:2}"; }
            logs() { podman logs {{_project}}_$1_1 2>&1; }
            {{commands}}
            """
        );
    }
}
