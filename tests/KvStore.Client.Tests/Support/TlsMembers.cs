using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// A KvStore member and an etcd member that require client certificates, and a second CA that they do not trust.
/// </summary>
public sealed class TlsMembers : IAsyncLifetime
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, ServerProcess> _running = new(StringComparer.Ordinal);

    /// <summary>The client's TLS settings that both the KvStore member and the etcd member accept.</summary>
    public TlsClientOptions Accepted =>
        new()
        {
            CaFile = File("own/ca.crt"),
            CertificateFile = File("own/client.crt"),
            KeyFile = File("own/client.key"),
        };

    public string this[string which] => _running[which].Endpoint;

    public string File(string name) => _folder.Combine(name);

    public async ValueTask InitializeAsync()
    {
        foreach (var authority in new[] { "own", "other" })
        {
            await TestCertificates.MakeAsync(File(authority), "ca");
            await TestCertificates.MakeAsync(File(authority), "client", "client");
        }

        await TestCertificates.MakeAsync(File("own"), "member", "m1", "127.0.0.1");
        foreach (var which in new[] { Members.Ours, Members.Etcd })
        {
            var clear = Members.Make(which, File(which));
            _running[which] = clear.With(
                "--listen-client-urls",
                "https://" + clear.Endpoint,
                "--advertise-client-urls",
                "https://" + clear.Endpoint,
                "--cert-file",
                File("own/m1.crt"),
                "--key-file",
                File("own/m1.key"),
                "--client-cert-auth",
                "--trusted-ca-file",
                File("own/ca.crt")
            );
            _running[which].Start();
        }

        foreach (var member in _running.Values)
        {
            await member.UntilReadyAsync();
            using var client = new KvClient(
                new KvClientOptions
                {
                    Endpoints = ["https://" + member.Endpoint],
                    Tls = Accepted,
                    CallTimeout = Timeouts.Usual,
                }
            );
            await client.Kv.GetAsync("key");
        }
    }

    public ValueTask DisposeAsync()
    {
        foreach (var member in _running.Values)
            member.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }
}
