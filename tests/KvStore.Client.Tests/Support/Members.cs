using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// A KvStore member and an etcd member that tests share. Each test works under its own prefix. A test that stops a
/// member starts a separate member.
/// </summary>
public sealed class Members : IAsyncLifetime
{
    public const string Ours = "ours";
    public const string Etcd = "etcd";

    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, ServerProcess> _running = new(StringComparer.Ordinal);

    /// <summary>The data for theories that run on both KvStore and etcd.</summary>
    public static TheoryData<string> Both => [Ours, Etcd];

    public static ServerProcess Make(string which, string folder, params string[] further) =>
        ServerProcess.OneMember(ProgramOf(which), folder, further);

    /// <summary>Describes a cluster of three members that do not sync their disks.</summary>
    public static ProcessClusterOptions Three(string which, params string[] further) =>
        new() { Program = ProgramOf(which), Flags = _ => ["--unsafe-no-fsync", .. further] };

    public ServerProcess this[string which] => _running[which];

    /// <summary>A client of the whole key space.</summary>
    public KvClient Connect(string which) =>
        new(new KvClientOptions { Endpoints = [_running[which].Endpoint], CallTimeout = Timeouts.Usual });

    public async ValueTask InitializeAsync()
    {
        foreach (var which in new[] { Ours, Etcd })
        {
            _running[which] = Make(which, _folder.Combine(which));
            _running[which].Start();
        }

        foreach (var member in _running.Values)
            await member.UntilReadyAsync();
    }

    public ValueTask DisposeAsync()
    {
        foreach (var member in _running.Values)
            member.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }

    public static string ProgramOf(string which) => which == Ours ? Checkout.Server : Checkout.Etcd;
}
