using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// A registry, a NuGet feed, and a shell that publishes to them. All are programs of the host that run in the network
/// of a test's container. That network has no route to the host, so no command can reach a real registry.
/// </summary>
internal sealed class Publisher(string address) : IDisposable
{
    private static readonly string _scripts = Path.Combine(Checkout.Root, "tests/machines/publishing");

    private readonly TestFolder _folder = new();
    private readonly List<ChildProcess> _servers = [];
    private string _containerProcess = "";

    public string RegistryHost => $"{address}:5000";

    public string Registry => $"{RegistryHost}/owner/store";

    public string CertificateFile => _folder.Combine("tls.crt");

    /// <summary>
    /// The preamble of every command. `build VERSION` makes the folder `release`, and `push VERSION` publishes it. The
    /// shell's own login is in a file that `push` is not told of.
    /// </summary>
    private string Preamble =>
        $$"""
            cd '{{_folder.Path}}'
            export HOME=$PWD SSL_CERT_FILE=$PWD/tls.crt PATH='{{Path.GetDirectoryName(Checkout.Helm)}}':$PATH
            export REGISTRY_USER=publisher REGISTRY_PASSWORD=registry-password
            export NUGET_SOURCE=https://{{address}}:5001 NUGET_API_KEY=feed-key
            REGISTRY={{Registry}}
            target={{RegistryHost}}/Owner/Store
            build() { '{{_scripts}}/release.sh' "$1"; }
            push() { '{{Checkout.Root}}/deploy/package/push-release.sh' release "$1" "$target"; }
            push_packages() { '{{Checkout.Root}}/deploy/package/push-packages.sh' release; }
            skopeo() { REGISTRY_AUTH_FILE=login.json command skopeo "$@"; }
            helm() { HELM_REGISTRY_CONFIG=login.json command helm "$@"; }

            """;

    /// <summary>Starts the servers in the network of a running container.</summary>
    public async Task StartAsync(string container)
    {
        _containerProcess = (await Podman.CommandAsync("inspect", "--format={{.State.Pid}}", container)).Trim();
        await ShellAsync($"'{_scripts}/servers.sh' {address}");
        StartServer($"'{Checkout.Root}/.cache/registry/usr/bin/docker-registry' serve registry.yml");
        StartServer($"/usr/bin/python3 '{_scripts}/feed.py' {address}");
        await ShellAsync(ShellText.Until($"skopeo login -u $REGISTRY_USER -p $REGISTRY_PASSWORD {RegistryHost}"));
        await ShellAsync(ShellText.Until($"(: < /dev/tcp/{address}/5001)"));
    }

    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public async Task<string> ShellAsync(string commands) =>
        (await Host.AttemptAsync("nsenter", ArgumentsOf(commands))).OutputOfSuccess(commands).TrimEnd();

    public async Task RefusedAsync(string commands, string reason)
    {
        var result = await Host.AttemptAsync("nsenter", ArgumentsOf(commands));
        (result.Output + result.Errors).Should().Contain(reason, commands);
        result.ExitCode.Should().NotBe(0);
    }

    public void Dispose()
    {
        foreach (var server in _servers)
            server.Dispose();
        _folder.Dispose();
    }

    private void StartServer(string command) =>
        _servers.Add(ChildProcess.Start("nsenter", ArgumentsOf($"exec {command}")));

    private string[] ArgumentsOf(string commands) =>
        ["--net", "--target", _containerProcess, "bash", "-euo", "pipefail", "-c", Preamble + commands];
}
