using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class CertificateExpiryTests
{
    private static readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    [Fact]
    public async Task Certificate_IsLoggedFrom30DaysBeforeItsEnd_UntilItIsReplaced()
    {
        using var folder = new TestFolder();
        var file = Write(folder.Combine("own.pem"), _now.AddDays(31));
        var lines = new LoggedLines();
        var time = new RecordingFakeTime();
        time.SetUtcNow(_now);
        var expiry = new CertificateExpiry(
            [(file, new TlsMaterialSource(new TlsFiles(file, file, null, null)))],
            lines.Logger,
            time
        );
        _ = expiry.RunAsync(CancellationToken.None);
        var hour = TimeSpan.FromHours(1);
        time.Timers.Should().ContainSingle().Which.DueTime.Should().Be(hour);
        async Task CheckOnceOnDayAsync(int day)
        {
            var timers = time.Timers.Count;
            // AdjustTime moves the fake clock without firing the hourly timer that checks the certificates.
            time.AdjustTime(_now.AddDays(day) - hour);
            time.Advance(hour);
            await Until.TrueAsync(() => time.Timers.Count > timers);
        }

        lines.Take().Should().BeEmpty();
        await CheckOnceOnDayAsync(2);
        lines
            .Take()
            .Should()
            .ContainSingle()
            .Which.Should()
            .ContainAll("\"warn\"", "expires within 30 days", file, "CN=own.pem");
        await CheckOnceOnDayAsync(32);
        lines.Take().Should().ContainSingle().Which.Should().ContainAll("\"error\"", "has expired", file);
        File.SetLastWriteTimeUtc(Write(file, _now.AddDays(365)), _now.AddDays(32).UtcDateTime);
        await CheckOnceOnDayAsync(33);
        lines.Take().Should().BeEmpty();
    }

    [Fact]
    public async Task Member_LogsAndPublishesItsCertificatesAndCAs()
    {
        using var folder = new TestFolder();
        var own = Write(folder.Combine("own.pem"), _now.AddDays(-1));
        var authorities = Write(folder.Combine("ca.pem"), _now.AddDays(365), _now.AddDays(10));
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--cert-file",
            own,
            "--key-file",
            own,
            "--peer-cert-file",
            own,
            "--peer-key-file",
            own,
            "--peer-trusted-ca-file",
            authorities
        );
        member.Start();
        await member.UntilReadyAsync();
        var lines = member.Process.Errors.Split('\n');
        lines
            .Should()
            .ContainSingle(line => line.Contains("has expired", StringComparison.Ordinal))
            .Which.Should()
            .Contain(own);
        lines
            .Should()
            .ContainSingle(line => line.Contains("expires within", StringComparison.Ordinal))
            .Which.Should()
            .Contain(authorities);
        using var http = new HttpClient();
        var page = await MetricsPage.ReadAsync(http, member);
        page[$"kvstore_certificate_expiration_timestamp_seconds{{file=\"{own}\"}}"]
            .Should()
            .Be(_now.AddDays(-1).ToUnixTimeSeconds());
        page[$"kvstore_certificate_expiration_timestamp_seconds{{file=\"{authorities}\"}}"]
            .Should()
            .Be(_now.AddDays(10).ToUnixTimeSeconds());
    }

    [Fact]
    public void Listener_ThatReloadsItsFiles_LogsTheirEndAtOnce()
    {
        using var folder = new TestFolder();
        var own = Write(folder.Combine("own.pem"), _now.AddDays(365));
        var authorities = Write(folder.Combine("ca.pem"), _now.AddDays(365));
        var lines = new LoggedLines();
        const string Url = "https://127.0.0.1:2379";
        string[] flags =
        [
            "--listen-client-urls",
            Url,
            "--advertise-client-urls",
            Url,
            "--cert-file",
            own,
            "--key-file",
            own,
            "--trusted-ca-file",
            authorities,
        ];
        var options = ServerOptionsReader.Read(
            Settings.Join(ServerCommandLine.Read(flags), new Dictionary<string, string>())
        );
        var listener = TlsSetup.ForListener(options, options.ClientTls, "client", lines.Logger)!;
        var source = new TlsMaterialSource(
            new TlsFiles(own, own, authorities, null),
            listener.OnUnreadable,
            listener.OnReplaced
        );
        source.Current();
        File.SetLastWriteTimeUtc(Write(own, _now.AddDays(-1)), _now.AddDays(1).UtcDateTime);
        Write(authorities, _now.AddDays(365), _now.AddDays(10));
        source.Current();
        lines
            .Take()
            .Should()
            .SatisfyRespectively(
                line => line.Should().Contain("reloaded the certificate files"),
                line => line.Should().ContainAll("\"error\"", "has expired", own),
                line => line.Should().ContainAll("\"warn\"", "expires within 30 days", authorities)
            );
    }

    /// <summary>Writes a key, and a self-signed certificate for each expiry time.</summary>
    private static string Write(string path, params DateTimeOffset[] ends)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        File.WriteAllLines(path, [key.ExportECPrivateKeyPem()]);
        foreach (var end in ends)
        {
            using var certificate = new CertificateRequest(
                $"CN={Path.GetFileName(path)}",
                key,
                HashAlgorithmName.SHA256
            ).CreateSelfSigned(_now.AddDays(-2), end);
            File.AppendAllLines(path, [certificate.ExportCertificatePem()]);
        }

        return path;
    }
}
