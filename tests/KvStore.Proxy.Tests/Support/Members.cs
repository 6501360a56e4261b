// The tests run one at a time, because they count revisions and compact on shared members.
[assembly: CollectionBehavior(CollectionBehavior.CollectionPerAssembly)]
[assembly: AssemblyFixture(typeof(KvStore.Proxy.Tests.Members))]

namespace KvStore.Proxy.Tests;

/// <summary>One member of KvStore and one of etcd, each started when a test first needs it.</summary>
public sealed class Members : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, ServerProcess> _started = [];

    public static string ProgramOf(string server) => server == Etcd ? Checkout.Etcd : Checkout.Server;

    public static async Task<ServerProcess> StartAsync(string server, string folder, params string[] flags)
    {
        var member = ServerProcess.OneMember(
            ProgramOf(server),
            folder,
            ["--unsafe-no-fsync", "--bcrypt-cost=4", "--experimental-watch-progress-notify-interval=200ms", .. flags]
        );
        member.Start();
        await member.UntilReadyAsync();
        await Until.TrueAsync(member.IsHealthyAsync);
        return member;
    }

    public async Task<string> EndpointAsync(string server)
    {
        if (!_started.TryGetValue(server, out var member))
            _started[server] = member = await StartAsync(server, _folder.Combine(server));
        return member.Endpoint;
    }

    public void Dispose()
    {
        foreach (var member in _started.Values)
            member.Dispose();
        _folder.Dispose();
    }
}
