namespace KvStore.Server.Tests;

/// <summary>A member that is shared by all floods that leave nothing in its memory.</summary>
public sealed class SharedFloodedMember : IAsyncLifetime
{
    private FloodedMember? _member;

    internal FloodedMember Member => _member ?? throw new InvalidOperationException("the member was not started");

    public async ValueTask InitializeAsync() => _member = await FloodedMember.StartAsync();

    public ValueTask DisposeAsync()
    {
        _member?.Dispose();
        return ValueTask.CompletedTask;
    }
}
