using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal sealed class LeaseLists(KvClient client)
{
    /// <summary>Keys shown per lease: enough to recognize the lease's owner.</summary>
    private const int KeysMax = 200;

    public static string Name(long lease) => lease.ToString("x16", CultureInfo.InvariantCulture);

    public async Task<JsonObject> PageAsync(ConsoleRequest request, CancellationToken cancellation)
    {
        var all = await client.Lease.ListAsync(cancellation);
        return await PageJson.PageAsync(all.Leases.Select(static lease => Name(lease.ID)), request, async name =>
        {
            var lease = await client.Lease.TimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = Convert.ToInt64(name, 16) },
                cancellation
            );
            return new()
            {
                ["id"] = name,
                ["secondsLeft"] = lease.TTL,
                ["secondsGranted"] = lease.GrantedTTL,
            };
        });
    }

    public async Task<JsonObject> KeysAsync(ulong id, CancellationToken cancellation)
    {
        var lease = await client.Lease.TimeToLiveAsync(
            new LeaseTimeToLiveRequest { ID = unchecked((long)id), Keys = true },
            cancellation
        );
        return new()
        {
            ["total"] = lease.Keys.Count,
            ["keys"] = PageJson.List(lease.Keys.Take(KeysMax), static key =>
                PageJson.Excerpt(key, PageJson.KeyExcerptBytes)
            ),
        };
    }
}
