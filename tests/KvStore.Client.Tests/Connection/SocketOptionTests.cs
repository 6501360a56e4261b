using System.Net.Sockets;
using KvStore.Grpc;

namespace KvStore.Client.Tests;

public sealed class SocketOptionTests
{
    /// <summary>The other end may drop a connection while a member is still accepting it.</summary>
    [Fact]
    public void KeepAliveOptions_OfAClosedSocket_AreSkipped()
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        socket.Dispose();
        var second = TimeSpan.FromSeconds(1);
        Invoking(() => SilentConnections.GiveUp(socket, second, second)).Should().NotThrow();
    }

    /// <summary>A Unix socket refuses TCP options, so it stands in for an operating system that lacks them.</summary>
    [Fact]
    public void KeepAliveOptions_ThatTheSystemRefuses_AreSkipped()
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        Invoking(() => socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 1))
            .Should()
            .Throw<SocketException>();

        Invoking(() => SilentConnections.GiveUp(socket, TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(6)))
            .Should()
            .NotThrow();
    }
}
