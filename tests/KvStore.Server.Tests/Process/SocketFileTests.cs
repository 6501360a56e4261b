using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class SocketFileTests : IDisposable
{
    private readonly TestFolder _folder = new();

    private string SocketPath => _folder.Combine("socket");

    [Fact]
    public async Task Member_Killed_StartsAgainOnItsSocket()
    {
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            _folder.Combine("data"),
            "--listen-metrics-urls",
            "unix://" + SocketPath
        );
        member.Start();
        await member.UntilReadyAsync();
        await member.KillAsync();
        File.Exists(SocketPath).Should().BeTrue();

        member.Start();
        await member.UntilReadyAsync();

        using var client = NewSocket();
        await client.ConnectAsync(new UnixDomainSocketEndPoint(SocketPath));
        client.Connected.Should().BeTrue();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Socket_ThatHasAnOwner_Stays(bool listens)
    {
        using var owner = NewSocket();
        owner.Bind(new UnixDomainSocketEndPoint(SocketPath));
        if (listens)
            owner.Listen();
        SocketFiles.RemoveIfAbandoned(new UnixDomainSocketEndPoint(SocketPath));
        File.Exists(SocketPath).Should().BeTrue();
    }

    [Fact]
    public void RegularFile_Stays()
    {
        File.WriteAllText(SocketPath, "");
        SocketFiles.RemoveIfAbandoned(new UnixDomainSocketEndPoint(SocketPath));
        File.Exists(SocketPath).Should().BeTrue();
    }

    public void Dispose() => _folder.Dispose();

    private static Socket NewSocket() => new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
}
