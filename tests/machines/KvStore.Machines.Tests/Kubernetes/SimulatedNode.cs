using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Stands in for the kubelet of one small node. It runs each scheduled pod in podman, starts it again when it has
/// exited, reports it ready when all of its probes succeed, and stops it when it is deleted. The pods' network has no
/// way out.
/// </summary>
internal sealed class SimulatedNode(ControlPlane control) : IAsyncDisposable
{
    private const int Volumes = 14;

    private readonly TestFolder _folder = new();

    /// <summary>The first process of each running pod, by the pod's name.</summary>
    private readonly Dictionary<string, string> _processes = [];

    private HttpClient? _api;
    private PodTranslator _translator = null!;

    /// <summary>
    /// The name of the node's podman network. A pod's container has this name, a hyphen and the pod's name.
    /// </summary>
    public string Name { get; } = Podman.NewName();

    private HttpClient Api => _api ?? throw new InvalidOperationException("the node was not started");

    public async Task StartAsync()
    {
        _api = await control.ConnectAsync();
        await Podman.CommandAsync("network", "create", "--internal", "--disable-dns", Name);
        var subnet = JsonNode.Parse(await Podman.CommandAsync("network", "inspect", Name))![0]!["subnets"]![0]![
            "subnet"
        ]!.ToString();
        _translator = new PodTranslator(Api, _folder.Path, subnet[..subnet.LastIndexOf('.')]);

        var objects = Enumerable
            .Range(0, Volumes)
            .Select(number =>
                $$"""
                    kind: PersistentVolume
                    metadata: {name: volume-{{number}} }
                    spec: {capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce], hostPath: {path: "{{_folder.Path}}/volume-{{number}}"} }
                    """
            )
            .Append(
                """
                kind: Node
                metadata: {name: only, labels: {kubernetes.io/hostname: only}}
                status: {capacity: {cpu: 2, memory: 2Gi, pods: 20}}
                """
            );
        (
            await control.AttemptAsync(
                ["create", "-f", "-"],
                string.Concat(objects.Select(text => $"---\napiVersion: v1\n{text}\n"))
            )
        ).OutputOfSuccess("kubectl create");
    }

    /// <summary>
    /// Acts as the kubelet, syncing the node's pods once a second, until <paramref name="command"/> has ended.
    /// </summary>
    public async Task<ProcessResult> WorkDuringAsync(Task<ProcessResult> command)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (!command.IsCompleted)
        {
            foreach (
                var pod in (await Api.GetFromJsonAsync<JsonNode>("pods?fieldSelector=spec.nodeName=only"))![
                    "items"
                ]!.AsArray()
            )
                await SyncAsync(pod!);
            await timer.WaitForNextTickAsync();
        }

        return await command;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var pod in _processes.Keys)
            await Podman.RemoveAsync($"{Name}-{pod}");
        await Podman.AttemptAsync("network", "rm", "--force", Name);
        _api?.Dispose();
        _folder.Dispose();
    }

    private async Task SyncAsync(JsonNode pod)
    {
        var metadata = pod["metadata"]!;
        var name = metadata["name"]!.ToString();
        var container = $"{Name}-{name}";
        var path = $"namespaces/{metadata["namespace"]}/pods/{name}";
        if (metadata["deletionTimestamp"] is not null)
        {
            await Podman.CommandAsync(
                "rm",
                "--force",
                "--ignore",
                $"--time={metadata["deletionGracePeriodSeconds"]}",
                container
            );
            _processes.Remove(name);
            await SendAsync(HttpMethod.Delete, path, "application/json", """{"gracePeriodSeconds": 0}""");
            return;
        }

        if (!_processes.TryGetValue(name, out var process))
        {
            // Create the container without --rm, so that the log of a pod that exits is kept.
            await Podman.CommandAsync([
                "create",
                .. Podman.Run.Except(["run", "--rm"]),
                "--name",
                container,
                "--network",
                Name,
                .. await _translator.ArgumentsAsync(pod),
            ]);
        }

        if (process is null || !Directory.Exists("/proc/" + process))
        {
            await Podman.CommandAsync("restart", container);
            // `podman inspect` fails if the pod's process exits at that moment. The pod then counts as exited, and is
            // restarted in the next round.
            var inspected = await Podman.AttemptAsync("inspect", "--format={{.State.Pid}}", container);
            _processes[name] = process = inspected.Errors.Contains("no such process", StringComparison.Ordinal)
                ? "0"
                : inspected.OutputOfSuccess("podman inspect").Trim();
        }

        var probes = _translator.ProbesOf(pod);
        var isReady =
            probes.Count == 0
            || (
                await Host.AttemptAsync(
                    "nsenter",
                    [
                        "--net",
                        "--target",
                        process,
                        "curl",
                        "-sf",
                        "--noproxy",
                        "*",
                        "--fail-early",
                        "--max-time",
                        "2",
                        .. probes,
                    ]
                )
            ).ExitCode == 0;
        await SendAsync(
            HttpMethod.Patch,
            path + "/status",
            "application/merge-patch+json",
            $$"""{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "{{isReady}}"}]} }"""
        );
    }

    private async Task SendAsync(HttpMethod method, string path, string type, string json)
    {
        using var request = new HttpRequestMessage(method, path)
        {
            Content = new StringContent(json, Encoding.UTF8, type),
        };
        using var response = await Api.SendAsync(request);
        response.StatusCode.Should().Be(HttpStatusCode.OK, path);
    }
}
