using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Measures the server's cost of a TLS handshake when the trusted CA file has a company's thousands of CAs.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ManyAuthoritiesTests(ITestOutputHelper output)
{
    private const int Authorities = 2500;
    private const int Handshakes = 20;

    /// <summary>
    /// The limit of processor time per handshake. The measured time is 15 ms, or 160 ms if each handshake copies all
    /// CAs.
    /// </summary>
    private static readonly TimeSpan _eachMax = TimeSpan.FromMilliseconds(60);

    [Fact]
    public async Task Handshake_WithManyAuthorities_CostsLittle()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        var member = cluster.Members[0];
        await File.AppendAllTextAsync(Path.Combine(cluster.Certificates, "ca.crt"), ExtraAuthorities());
        // Warm up: the first handshake loads the CA file, and the following ones get the code compiled.
        await ShakeHandsAsync(cluster, Handshakes);
        var before = ProcessFigures.Of(member.Process.Id);
        await ShakeHandsAsync(cluster, Handshakes);
        var each = (ProcessFigures.Of(member.Process.Id).Processor - before.Processor) / Handshakes;
        output.WriteLine($"{each.TotalMilliseconds:0.0} ms of processor for each handshake");
        each.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(_eachMax);
    }

    private static async Task ShakeHandsAsync(ProcessCluster cluster, int times)
    {
        // The client skips verification, because loading the large CA file would take longer than the rest of the test.
        var tls = cluster.ClientTls() with { CaFile = null, InsecureSkipVerify = true };
        for (var i = 0; i < times; i++)
        {
            using var channel = new GrpcChannel(
                cluster.Url(cluster.Members[0]),
                new GrpcChannelOptions { Tls = tls, ConnectTimeout = Timeouts.Usual }
            );
            await channel.UnaryAsync(
                GrpcPaths.Status,
                new StatusRequest(),
                StatusResponse.Parser,
                new CallOptions { Repeat = RepeatRule.IfUnavailable }
            );
        }
    }

    /// <summary>
    /// Returns copies of one CA under different names. Their signatures are invalid, but a trusted root's is never
    /// checked.
    /// </summary>
    private static string ExtraAuthorities()
    {
        const string Name = "authority-0000";
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=" + Name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509BasicConstraintsExtension(
                certificateAuthority: true,
                hasPathLengthConstraint: false,
                0,
                critical: true
            )
        );
        using var one = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        var text = Encoding.Latin1.GetString(one.RawData);
        var all = new StringBuilder();
        for (var i = 1; i <= Authorities; i++)
        {
            var other = text.Replace(
                Name,
                string.Create(CultureInfo.InvariantCulture, $"authority-{i:0000}"),
                StringComparison.Ordinal
            );
            all.Append(PemEncoding.WriteString("CERTIFICATE", Encoding.Latin1.GetBytes(other))).Append('\n');
        }

        return all.ToString();
    }
}
