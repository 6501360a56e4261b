using KvStore.Client;

namespace KvStore.TestServer.Tests;

/// <summary>Gives each test a server of its own with a frozen clock, and a client.</summary>
public abstract class ServerFixture : IAsyncLifetime
{
    protected static TimeSpan Minute { get; } = TimeSpan.FromMinutes(1);

    protected static TimeSpan OneTick { get; } = TimeSpan.FromTicks(1);

    protected KvStoreTestServer Server { get; private set; } = null!;

    protected KvClient Client { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Server = await KvStoreTestServer.StartAsync(new KvStoreTestServerOptions { IsClockFrozen = true });
        Client = new KvClient(Server.Endpoint);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await Server.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected async Task<string?> ValueAsync(string key) => (await Client.Kv.GetAsync(key))?.Value.ToString();
}
