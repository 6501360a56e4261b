using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// A relay before the peer port of each member of one cluster. A limit applies to each connection: etcd's followers
/// dial the leader for its entries, so they would otherwise share the speed of the leader's relay.
/// </summary>
/// <param name="impair">Gives a relay its fault or its limit.</param>
internal sealed class PeerLinks(Action<FaultyLink> impair) : IAsyncDisposable
{
    private FaultyLink[] _links = [];

    /// <summary>Returns the members with the flags that make them advertise their relays.</summary>
    public ServerProcess[] Connect(ServerProcess[] members, string scheme)
    {
        _links = [.. members.Select(static member => new FaultyLink(member.PeerPort) { LimitsEachConnection = true })];
        Array.ForEach(_links, impair);
        var urls = Array.ConvertAll(_links, link => $"{scheme}://{link.Endpoint}");
        var cluster = string.Join(',', members.Zip(urls, static (member, url) => $"{member.Name}={url}"));
        ServerProcess Advertising(ServerProcess member, string url) =>
            member.With($"--initial-advertise-peer-urls={url}", $"--initial-cluster={cluster}");
        return [.. members.Zip(urls, Advertising)];
    }

    public void Change(Action<FaultyLink> change) => Array.ForEach(_links, change);

    public async ValueTask DisposeAsync()
    {
        foreach (var link in _links)
            await link.DisposeAsync();
    }
}
