using System.Collections.Concurrent;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>A certificate that is no longer trusted loses its open connection, and no other does.</summary>
public sealed class AdmittedClientsTests : IDisposable
{
    private readonly CertificateFolder _folder = new();
    private readonly CertificateFolder _other = new("another authority");
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _rejected = new();
    private readonly X509Certificate2 _thief;

    public AdmittedClientsTests()
    {
        _time.SetUtcNow(DateTimeOffset.UtcNow);
        _folder.Sign("server");
        _folder.Sign("alice");
        _thief = _other.Sign("thief");
        _folder.Revoke();
        File.WriteAllText(Authorities, $"{File.ReadAllText(_folder.CaFile)}\n{File.ReadAllText(_other.CaFile)}");
    }

    private string Authorities => _folder.PathOf("authorities.pem");

    public void Dispose()
    {
        _folder.Dispose();
        _other.Dispose();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Certificate_ThatIsRevokedOrLosesItsAuthority_LosesItsConnection(bool isRevoked)
    {
        await using var host = await StartAsync();
        await using var honest = await ConnectAsync(host, _folder.PathOf("alice"));
        await using var stolen = await ConnectAsync(host, _other.PathOf("thief"));

        if (isRevoked)
            _folder.Revoke(_thief);
        else
            File.Copy(_folder.CaFile, Authorities, overwrite: true);

        await Until.TrueAsync(async () =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return !await IsServedAsync(stolen);
        });
        (await IsServedAsync(honest)).Should().BeTrue();
        _rejected.Should().Equal("thief");
    }

    /// <summary>The revocation of the second certificate shows that the files were looked at.</summary>
    [Fact]
    public async Task Certificate_ThatHasOnlyExpired_KeepsItsConnection_AlsoWhileTheListIsUnreadable()
    {
        await using var host = await StartAsync();
        await using var honest = await ConnectAsync(host, _folder.PathOf("alice"));
        await using var stolen = await ConnectAsync(host, _other.PathOf("thief"));
        _time.AdjustTime(_time.GetUtcNow().AddYears(50));

        await File.WriteAllTextAsync(_folder.CrlFile, "rubbish");
        for (var second = 0; second < 10; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            (await IsServedAsync(honest)).Should().BeTrue();
        }

        _folder.Revoke(_thief);
        await Until.TrueAsync(async () =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return !await IsServedAsync(stolen);
        });
        (await IsServedAsync(honest)).Should().BeTrue();
        _rejected.Should().Equal("thief");
    }

    private Task<GrpcHost> StartAsync() =>
        GrpcHost.StartAsync(
            static _ => { },
            kestrel: new GrpcKestrelOptions { Time = _time },
            tls: new TlsServerOptions
            {
                CertificateFile = _folder.PathOf("server.pem"),
                KeyFile = _folder.PathOf("server.key"),
                ClientCaFile = Authorities,
                CrlFile = _folder.CrlFile,
                OnRejected = (_, _, name) => _rejected.Enqueue(name),
            },
            rest: static _ => Task.CompletedTask
        );

    /// <summary>Unlike a channel, a stream never connects anew.</summary>
    private async Task<SslStream> ConnectAsync(GrpcHost host, string holder)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync("127.0.0.1", host.Port);
        var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { _folder.Authority },
            RevocationMode = X509RevocationMode.NoCheck,
        };
        await stream.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = "127.0.0.1",
                CertificateChainPolicy = trust,
                ClientCertificates = [X509Certificate2.CreateFromPemFile(holder + ".pem", holder + ".key")],
            }
        );
        (await IsServedAsync(stream)).Should().BeTrue();
        return stream;
    }

    private static async Task<bool> IsServedAsync(SslStream stream)
    {
        try
        {
            await stream.WriteAsync("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
            return await stream.ReadAsync(new byte[4096]) > 0;
        }
        catch (IOException)
        {
            return false;
        }
    }
}
