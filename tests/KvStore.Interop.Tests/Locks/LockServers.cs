using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// One etcd and one KvStore server that the tests of a class share. Each test uses its own lock or election name.
/// </summary>
public sealed class LockServers : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, ServerProcess> _servers = [];
    private int _names;

    /// <summary>Returns the server of a kind, "etcd" or "ours", and starts it on first use.</summary>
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

    /// <summary>Returns a lock or election name that no other test has used.</summary>
    public string Name(string stem) => $"{stem}{++_names}";

    public void Dispose()
    {
        foreach (var server in _servers.Values)
            server.Dispose();
        _folder.Dispose();
    }
}
