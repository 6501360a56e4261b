using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>A cluster of three members of KvStore or etcd.</summary>
internal sealed class ThreeMembers : IDisposable
{
    private readonly TestFolder _folder = new();

    private ThreeMembers(string which) =>
        All = ServerProcess.Cluster(
            which == Members.Ours ? Checkout.Server : Checkout.Etcd,
            _folder.Path,
            3,
            "http",
            _ => ["--unsafe-no-fsync"]
        );

    public ServerProcess[] All { get; }

    public string[] Endpoints => [.. All.Select(static member => member.Endpoint)];

    public static async Task<ThreeMembers> StartAsync(string which)
    {
        var cluster = new ThreeMembers(which);
        try
        {
            Array.ForEach(cluster.All, static member => member.Start());
            foreach (var member in cluster.All)
                await member.UntilReadyAsync();
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    public async Task<ServerProcess> LeaderAsync()
    {
        ServerProcess? leader = null;
        await Until.TrueAsync(async () =>
        {
            foreach (var member in All)
            {
                using var client = new KvClient(member.Endpoint);
                var status = await client.Maintenance.StatusAsync(Limits.Patient());
                leader = status.Leader == status.Header.MemberId ? member : leader;
            }

            return leader is not null;
        });
        return leader!;
    }

    public void Dispose()
    {
        Array.ForEach(All, static member => member.Dispose());
        _folder.Dispose();
    }
}
