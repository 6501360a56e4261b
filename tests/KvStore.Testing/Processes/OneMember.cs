namespace KvStore.Testing;

/// <summary>
/// A fixture with one member without TLS, for a test class or a whole project. Outside Linux it starts nothing, so that
/// the project's tests that need no member can still run.
/// </summary>
public sealed class OneMember : IAsyncLifetime
{
    private readonly TestFolder _folder = new();
    private readonly ServerProcess? _server;

    public OneMember() =>
        _server = OperatingSystem.IsLinux() ? ServerProcess.OneMember(Checkout.Server, _folder.Combine("data")) : null;

    public ServerProcess Server => _server ?? throw new PlatformNotSupportedException("the server needs Linux");

    public string Endpoint => Server.Endpoint;

    public async ValueTask InitializeAsync()
    {
        if (_server is null)
            return;
        _server.Start();
        await _server.UntilReadyAsync();
    }

    public ValueTask DisposeAsync()
    {
        _server?.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }
}
