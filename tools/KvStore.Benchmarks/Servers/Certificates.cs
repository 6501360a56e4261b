using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>A CA, and one certificate for 127.0.0.1 that all servers and clients of a cluster use.</summary>
internal sealed class Certificates
{
    private readonly string _folder;

    private Certificates(string folder) => _folder = folder;

    public string CaFile => Path.Combine(_folder, "ca.crt");

    public string CertificateFile => Path.Combine(_folder, "all.crt");

    public string KeyFile => Path.Combine(_folder, "all.key");

    /// <summary>Mutual TLS for clients and for peers, with the flags that kubeadm gives etcd.</summary>
    public IEnumerable<string> MemberFlags =>
        [
            "--cert-file",
            CertificateFile,
            "--key-file",
            KeyFile,
            "--trusted-ca-file",
            CaFile,
            "--client-cert-auth=true",
            "--peer-cert-file",
            CertificateFile,
            "--peer-key-file",
            KeyFile,
            "--peer-trusted-ca-file",
            CaFile,
            "--peer-client-cert-auth=true",
        ];

    /// <summary>Channels that share this instance load the files only once.</summary>
    public TlsClientOptions ClientOptions =>
        field ??= new()
        {
            CaFile = CaFile,
            CertificateFile = CertificateFile,
            KeyFile = KeyFile,
        };

    public static async Task<Certificates> MakeAsync(string folder)
    {
        await TestCertificates.MakeAsync(folder, "ca");
        await TestCertificates.MakeAsync(folder, "member", "all", "localhost,127.0.0.1");
        return new Certificates(folder);
    }

    /// <summary>Makes a client certificate without a common name, as the gRPC proxy needs it for the members.</summary>
    public async Task<(string CertificateFile, string KeyFile)> MakeNamelessAsync()
    {
        var certificate = Path.Combine(_folder, "nameless.crt");
        var key = Path.Combine(_folder, "nameless.key");
        string[] issuer = ["-CA", CaFile, "-CAkey", Path.Combine(_folder, "ca.key")];
        string[] newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", key];
        string[] extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=clientAuth"];
        var made = await ChildProcess.RunAsync(
            "openssl",
            ["req", "-x509", "-subj", "/O=proxy", .. issuer, .. newKey, .. extensions, "-out", certificate]
        );
        return made.ExitCode == 0
            ? (certificate, key)
            : throw new InvalidOperationException($"openssl made no certificate: {made.Errors}");
    }

    public HttpClient CreateHttpClient() =>
        new(new SocketsHttpHandler { UseProxy = false, SslOptions = CreateSslOptions() });

    public SslClientAuthenticationOptions CreateSslOptions() =>
        new()
        {
            ClientCertificates = [X509Certificate2.CreateFromPemFile(CertificateFile, KeyFile)],
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(CaFile) },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        };
}
