namespace KvStore.Client.Tests;

/// <summary>A unique key prefix on a shared member, with a client that is confined to that prefix.</summary>
internal sealed class Scratch : IDisposable
{
    private readonly KvClient _whole;

    public Scratch(Members members, string which)
    {
        _whole = members.Connect(which);
        Prefix = $"test-{Guid.NewGuid():N}/";
        Client = _whole.WithPrefix(Prefix);
    }

    public string Prefix { get; }

    /// <summary>The client that sees only the keys under the prefix.</summary>
    public KvClient Client { get; }

    /// <summary>The client that sees the whole key space.</summary>
    public KvClient Whole => _whole;

    public void Dispose() => _whole.Dispose();
}
