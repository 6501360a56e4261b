using System.Text.RegularExpressions;

namespace KvStore.Machines.Tests;

/// <summary>
/// Three control-plane nodes with a member each. There is no load balancer: the endpoint is the first node.
/// </summary>
internal sealed partial class StackedCluster : IAsyncDisposable
{
    public IReadOnlyList<Node> Nodes { get; } = [new(1), new(2), new(3)];

    public Node First => Nodes[0];

    /// <summary>The value of CLUSTER in the guide's restore.</summary>
    public string Members => string.Join(',', Nodes.Select(node => $"{node.Name}=https://{node.Address}:2380"));

    /// <summary>
    /// Sets up a running cluster as docs/operate/kubeadm.md says. The given shell variables override that page's
    /// settings.
    /// </summary>
    public async Task StartAsync(string variables = "")
    {
        foreach (var node in Nodes)
            await node.StartAsync(hub: First.Container);
        await RunBlockAsync("install");
        await First.RunBlockAsync("stacked", $"ENDPOINT={First.Address}:6443 {variables}");
        var join = JoinCommand().Match(await First.InitAsync()).Value;
        join.Should().Contain("--control-plane");
        foreach (var node in Nodes.Skip(1))
            await node.ShellAsync($"{join} --ignore-preflight-errors {Node.IgnoredChecks}");
        await UntilReadyAsync();
    }

    /// <summary>Runs a block on all nodes at the same time.</summary>
    public Task<string[]> RunBlockAsync(string name, string variables = "") =>
        Task.WhenAll(Nodes.Select(node => node.RunBlockAsync(name, variables)));

    /// <summary>
    /// Restarts the stopped static pods on all nodes with the shell function <c>start</c> of docs/operate/kubeadm.md,
    /// and waits for the API servers.
    /// </summary>
    public async Task StartPodsAsync()
    {
        await Task.WhenAll(Nodes.Select(node => node.ShellAsync("start")));
        await UntilReadyAsync();
    }

    public Task<string[]> ProgramsAsync() => Task.WhenAll(Nodes.Select(node => node.ProgramAsync()));

    /// <summary>Gives all nodes a file of the first node.</summary>
    public async Task ShareAsync(string file)
    {
        foreach (var node in Nodes.Skip(1))
            await Podman.CommandAsync("cp", $"{First.Container}:/root/{file}", $"{node.Container}:/root/");
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(Nodes.Select(node => node.DisposeAsync().AsTask()));

    private Task UntilReadyAsync() => Task.WhenAll(Nodes.Select(node => node.UntilReadyAsync()));

    /// <summary>
    /// Matches a join command that <c>kubeadm init</c> prints, with its continued lines. The first is for control-plane
    /// nodes.
    /// </summary>
    [GeneratedRegex(@"kubeadm join (.*\\\n)*.*")]
    private static partial Regex JoinCommand();
}
