using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Runs node/mirror.js, an application of the Node.js package etcd3.</summary>
internal sealed class NodeMirror(IEnumerable<string> urls) : IDisposable
{
    private const string Script = "tests/KvStore.Archive.Tests/Applications/node/mirror.js";

    private readonly ChildProcess _node = ChildProcess.Start("node", [Path.Combine(Checkout.Root, Script), .. urls]);

    /// <summary>How many times the application has read all keys: at its start, and after each ended watch.</summary>
    public int Listings => _node.Output.Split('\n').Count(static line => line == "listed");

    /// <summary>Requires that the mirror equals the store, no resumed watch misses events, and a lock works.</summary>
    public async Task CheckAsync(string name)
    {
        await _node.Input.WriteLineAsync(name);
        await Until.TrueAsync(
            () => _node.HasExited || _node.Output.Contains($"passed {name}\n", StringComparison.Ordinal),
            Timeouts.Longer,
            details: () => _node.Errors
        );
        Assert.False(_node.HasExited, _node.Errors);
    }

    public void Dispose() => _node.Dispose();
}
