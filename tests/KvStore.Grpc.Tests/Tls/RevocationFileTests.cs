using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>
/// While the revocation list is unreadable, every client is refused, because any certificate might be revoked.
/// </summary>
public sealed class RevocationFileTests : IDisposable
{
    private readonly CertificateFolder _folder = new();

    public RevocationFileTests()
    {
        _folder.Sign("server");
        _folder.Sign("alice");
    }

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task List_MissingAtTheStartOrDamagedLater_RefusesEverybodyUntilItIsRight()
    {
        await using var host = await GrpcHost.StartAsync(
            table => table.AddText(_ => "here"),
            tls: new TlsServerOptions
            {
                CertificateFile = _folder.PathOf("server.pem"),
                KeyFile = _folder.PathOf("server.key"),
                ClientCaFile = _folder.CaFile,
                CrlFile = _folder.CrlFile,
            }
        );
        (await IsServedAsync(host, revocations: null)).Should().BeFalse();
        _folder.Revoke();
        (await IsServedAsync(host, revocations: null)).Should().BeTrue();
        var whole = await File.ReadAllTextAsync(_folder.CrlFile);
        foreach (var damaged in new[] { "", whole[..(whole.Length / 2)], "rubbish" })
        {
            await File.WriteAllTextAsync(_folder.CrlFile, damaged);
            (await IsServedAsync(host, revocations: null)).Should().BeFalse();
            await File.WriteAllTextAsync(_folder.CrlFile, whole);
            (await IsServedAsync(host, revocations: null)).Should().BeTrue();
        }

        // The revocation list is also checked on outgoing connections, such as those between members.
        (await IsServedAsync(host, _folder.CrlFile)).Should().BeTrue();
        (await IsServedAsync(host, _folder.PathOf("nowhere"))).Should().BeFalse();
    }

    private async Task<bool> IsServedAsync(GrpcHost host, string? revocations)
    {
        using var channel = new GrpcChannel(
            host.TlsEndpoint,
            new GrpcChannelOptions
            {
                Tls = new TlsClientOptions
                {
                    CaFile = _folder.CaFile,
                    CertificateFile = _folder.PathOf("alice.pem"),
                    KeyFile = _folder.PathOf("alice.key"),
                    CrlFile = revocations,
                },
            }
        );
        try
        {
            await channel.UnaryAsync(TestMethods.Echo.Path, default);
            return true;
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.Unavailable)
        {
            return false;
        }
    }
}
