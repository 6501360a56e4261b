using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>
/// .NET throws on some host names that peers and operators may choose. Such a server must count as unreachable, on
/// later calls too.
/// </summary>
public sealed class OddServerNameTests
{
    [Theory]
    [InlineData("-a")]
    [InlineData("_a")]
    [InlineData("a b")]
    public async Task Name_ThatNoCertificateHas_IsUnreachableEachTime(string name)
    {
        using var folder = new CertificateFolder();
        folder.Sign("server", forClient: false);
        await using var host = await GrpcHost.StartAsync(
            static _ => { },
            tls: new TlsServerOptions
            {
                CertificateFile = folder.PathOf("server.pem"),
                KeyFile = folder.PathOf("server.key"),
            }
        );
        using var channel = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions { CaFile = folder.CaFile, ServerName = name },
            }
        );
        for (var i = 0; i < 2; i++)
            (
                await Awaiting(() => channel.UnaryAsync(TestMethods.Echo.Path, default))
                    .Should()
                    .ThrowExactlyAsync<GrpcException>()
            )
                .Which.NeverSent.Should()
                .BeTrue();
    }
}
