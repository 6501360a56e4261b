using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>The gRPC proxy of a measured cluster's program, on loopback. It uses TLS if the cluster does.</summary>
internal sealed class MeasuredProxy : IDisposable
{
    private readonly ChildProcess _process;

    private MeasuredProxy(MeasuredCluster cluster, string[] tlsFlags)
    {
        var address = Invariant($"127.0.0.1:{FreePorts.Take(1)[0]}");
        _process = ChildProcess.Start(
            cluster.First.Program,
            [
                "grpc-proxy",
                "start",
                $"--endpoints={string.Join(',', cluster.Urls)}",
                $"--listen-addr={address}",
                $"--advertise-client-url={address}",
                .. tlsFlags,
            ],
            folder: cluster.Folder
        );
        var scheme = cluster.Certificates is null ? "http" : "https";
        var options = new GrpcChannelOptions
        {
            Tls = cluster.Certificates?.ClientOptions,
            ConnectTimeout = TimeSpan.FromSeconds(2),
        };
        Channel = new GrpcChannel($"{scheme}://{address}", options);
    }

    public GrpcChannel Channel { get; }

    public static async Task<MeasuredProxy> StartAsync(MeasuredCluster cluster)
    {
        var proxy = new MeasuredProxy(cluster, cluster.Certificates is { } tls ? await TlsFlagsAsync(tls) : []);
        try
        {
            await Until.TrueAsync("the proxy accepts a connection", proxy.IsReadyAsync);
            return proxy;
        }
        catch
        {
            proxy.Dispose();
            throw;
        }
    }

    public TimeSpan CpuTime() => CpuClocks.OfProcess(_process.Id);

    public void Dispose()
    {
        Channel.Dispose();
        _process.Dispose();
    }

    private static async Task<string[]> TlsFlagsAsync(Certificates certificates)
    {
        var (namelessCertificate, namelessKey) = await certificates.MakeNamelessAsync();
        return
        [
            $"--cacert={certificates.CaFile}",
            $"--cert={namelessCertificate}",
            $"--key={namelessKey}",
            $"--trusted-ca-file={certificates.CaFile}",
            $"--cert-file={certificates.CertificateFile}",
            $"--key-file={certificates.KeyFile}",
        ];
    }

    private async Task<bool> IsReadyAsync()
    {
        if (_process.HasExited)
            throw new InvalidOperationException($"the proxy ended: {_process.Errors}");
        try
        {
            await Channel.ConnectAsync(CancellationToken.None);
            return true;
        }
        catch (GrpcException)
        {
            return false;
        }
    }
}
