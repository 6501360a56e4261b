using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>One server of each kind for the tests of a class, which lock and elect under names of their own.</summary>
public sealed class LockServers : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, ServerProcess> _servers = [];
    private int _names;

    /// <summary>etcd, or this server ("ours"): started when it is first asked for.</summary>
    public async Task<ServerProcess> GetAsync(string kind)
    {
        if (!_servers.TryGetValue(kind, out var server))
        {
            _servers[kind] = server = ServerProcess.OneMember(
                kind == "etcd" ? Checkout.Etcd : Checkout.Server,
                _folder.Combine(kind)
            );
            server.Start();
        }

        await server.UntilReadyAsync();
        return server;
    }

    /// <summary>A name that no test had before.</summary>
    public string Name(string stem) => $"{stem}{++_names}";

    public void Dispose()
    {
        foreach (var server in _servers.Values)
            server.Dispose();
        _folder.Dispose();
    }
}
