using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>A primary and a replica of PostgreSQL, whose roles Patroni keeps in the store.</summary>
internal sealed class PatroniPair(string[] endpoints, TlsClientOptions? tls) : IDisposable
{
    private readonly PatroniNode _first = new("first", endpoints, tls);
    private readonly PatroniNode _second = new("second", endpoints, tls);

    /// <summary>Requires that the nodes exchange their roles on request, and that writes replicate.</summary>
    public async Task CheckAsync(string name)
    {
        var (primary, replica) = (_second, _first);
        await UntilAsync("a node is the primary", () =>
        {
            (primary, replica) = (replica, primary);
            return primary.IsPrimaryAsync();
        });
        await ReplicateAsync(primary, replica, table: $"{name} before");
        await UntilAsync("the roles are exchanged", async () =>
            await replica.IsPrimaryAsync() || await primary.TrySwitchOverAsync(replica)
        );
        await ReplicateAsync(replica, primary, table: $"{name} after");
    }

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    private async Task ReplicateAsync(PatroniNode from, PatroniNode to, string table)
    {
        await UntilAsync("the primary takes a write", () =>
            from.TrySqlAsync($"create table if not exists \"{table}\" ()")
        );
        await UntilAsync("the replica has the write", () => to.TrySqlAsync($"select from \"{table}\""));
    }

    private Task UntilAsync(string what, Func<Task<bool>> condition) =>
        Until.TrueAsync(
            condition,
            interval: TimeSpan.FromMilliseconds(300),
            details: () => _first.Log + _second.Log,
            what: what
        );
}
