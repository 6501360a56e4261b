using KvStore.Client;
using KvStore.TestServer;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests;

/// <summary>Gives each test a server with a frozen clock, and instances of an application that share it.</summary>
public abstract class ApplicationFixture : IAsyncLifetime
{
    private readonly List<ServiceProvider> _instances = [];

    protected static TimeSpan Patience { get; } = TimeSpan.FromMinutes(1);

    /// <summary>The time limit for calls that must fail.</summary>
    protected static TimeSpan Impatience { get; } = TimeSpan.FromMilliseconds(100);

    protected KvStoreTestServer Server { get; private set; } = null!;

    protected KvClient Client => field ??= NewInstance(_ => { }).GetRequiredService<KvClient>();

    public async ValueTask InitializeAsync() =>
        Server = await KvStoreTestServer.StartAsync(new KvStoreTestServerOptions { IsClockFrozen = true });

    public async ValueTask DisposeAsync()
    {
        foreach (var instance in _instances)
            await instance.DisposeAsync();
        await Server.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected IServiceProvider NewInstance(Action<IServiceCollection> add, TimeSpan? callTimeout = null)
    {
        var services = new ServiceCollection().AddKvClient(
            new KvClientOptions { Endpoints = [Server.Endpoint], CallTimeout = callTimeout ?? Patience }
        );
        add(services);
        _instances.Add(services.BuildServiceProvider());
        return _instances[^1];
    }

    /// <summary>
    /// Waits until the keys with a prefix have been written this many times since the server's start.
    /// </summary>
    protected Task UntilWrittenAsync(string prefix, int times) =>
        Client
            .Watch.WatchAsync(KeyRange.Prefix(prefix), new WatchOptions { From = new(1) })
            .SelectMany(batch => batch.Events)
            .Where(change => change.Kind == WatchEventKind.Put)
            .ElementAtAsync(times - 1)
            .AsTask()
            .WaitAsync(Patience);
}
