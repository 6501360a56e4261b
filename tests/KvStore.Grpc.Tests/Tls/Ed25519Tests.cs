using System.Security.Authentication;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

public sealed class Ed25519Tests
{
    /// <summary>Both sides have Ed25519 keys, as two members of one cluster would.</summary>
    [Theory]
    [InlineData(SslProtocols.Tls12)]
    [InlineData(SslProtocols.Tls13)]
    public async Task Keys_OfServerAndClient_Serve(SslProtocols protocol)
    {
        using var folder = new CertificateFolder();
        Ed25519Certificate.Sign(folder, "server");
        Ed25519Certificate.Sign(folder, "alice");
        var tls = new TlsServerOptions
        {
            CertificateFile = folder.PathOf("server.pem"),
            KeyFile = folder.PathOf("server.key"),
            ClientCaFile = folder.CaFile,
            Protocols = protocol,
        };
        await using var host = await GrpcHost.StartAsync(
            table => table.AddText(call => CertificateNames.CommonName(call.PeerCertificate!)!),
            tls: tls
        );
        using var channel = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions
                {
                    CaFile = folder.CaFile,
                    CertificateFile = folder.PathOf("alice.pem"),
                    KeyFile = folder.PathOf("alice.key"),
                },
            }
        );
        (await channel.UnaryAsync(TestMethods.Echo.Path, default)).ToArray().Should().Equal("alice"u8.ToArray());
    }
}
