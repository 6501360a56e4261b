using System.Globalization;
using System.Net;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>Kubernetes' own API server on loopback, which keeps its data in a measured cluster with TLS.</summary>
internal sealed class ApiServer : IDisposable
{
    private static readonly TimeSpan StartLimit = TimeSpan.FromMinutes(2);

    private readonly ChildProcess _process;

    private ApiServer(MeasuredCluster store, Certificates certificates, string[] flags)
    {
        var port = FreePorts.Take(1)[0].ToString(CultureInfo.InvariantCulture);
        var ca = certificates.CaFile;
        var certificate = certificates.CertificateFile;
        var key = certificates.KeyFile;
        Http = certificates.CreateHttpClient();
        Http.BaseAddress = new Uri($"https://127.0.0.1:{port}");
        Http.DefaultRequestVersion = HttpVersion.Version20;
        _process = ChildProcess.Start(
            Program,
            [
                $"--etcd-servers={string.Join(',', store.Urls)}",
                $"--etcd-cafile={ca}",
                $"--etcd-certfile={certificate}",
                $"--etcd-keyfile={key}",
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                $"--secure-port={port}",
                "--endpoint-reconciler-type=none",
                $"--tls-cert-file={certificate}",
                $"--tls-private-key-file={key}",
                $"--client-ca-file={ca}",
                "--anonymous-auth=false",
                $"--service-account-key-file={certificate}",
                $"--service-account-signing-key-file={key}",
                "--service-account-issuer=https://localhost",
                // Otherwise its cache answers all pages of a list, and the store is not measured.
                "--feature-gates=ListFromCacheSnapshot=false",
                .. flags,
            ],
            folder: store.Folder
        );
    }

    public static string Program { get; } = Path.Combine(Checkout.Root, ".cache/kubernetes/bin/kube-apiserver");

    public HttpClient Http { get; }

    public ChildProcess Process => _process;

    public static async Task<ApiServer> StartAsync(MeasuredCluster store, params string[] flags)
    {
        if (!File.Exists(Program))
            throw new InvalidOperationException(
                $"kube-apiserver is not at {Program}: install micromamba, and `./build.sh bench` fetches it"
            );
        var server = new ApiServer(store, store.Certificates!, flags);
        try
        {
            using var limit = new CancellationTokenSource(StartLimit);
            using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
            while (!await server.IsReadyAsync())
                await poll.WaitForNextTickAsync(limit.Token);
            return server;
        }
        catch
        {
            server.Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        Http.Dispose();
        _process.Dispose();
    }

    private async Task<bool> IsReadyAsync()
    {
        if (_process.HasExited)
            throw new InvalidOperationException($"kube-apiserver ended: {_process.Errors}");
        try
        {
            using var ready = await Http.GetAsync(new Uri("/readyz", UriKind.Relative));
            using var space = await Http.GetAsync(new Uri("/api/v1/namespaces/default", UriKind.Relative));
            return ready.IsSuccessStatusCode && space.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
