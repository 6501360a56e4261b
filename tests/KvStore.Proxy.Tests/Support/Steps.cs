using System.Globalization;
using System.Net;
using Google.Protobuf;

namespace KvStore.Proxy.Tests;

/// <summary>Small helper methods that the proxy tests share.</summary>
internal static class Steps
{
    public const string Ours = "kvstore";
    public const string Etcd = "etcd";

    private static readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static string FreeAddress() => $"127.0.0.1:{FreePorts.Take(1)[0]}";

    public static async Task<GrpcStatus> StatusOfAsync(Task call)
    {
        try
        {
            await call.WaitAsync(Timeouts.Longer);
            return GrpcStatus.OK;
        }
        catch (GrpcException failure)
        {
            return failure.Status;
        }
    }

    public static async Task<(HttpStatusCode Status, string Body)> PageAsync(string address, string path)
    {
        using var response = await _http.GetAsync(new Uri($"http://{address}{path}"));
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    public static async Task<double> MetricAsync(string address, string path, string name) =>
        double.Parse(
            (await PageAsync(address, path))
                .Body.Split('\n')
                .Single(line => line.StartsWith(name + " ", StringComparison.Ordinal))[name.Length..],
            CultureInfo.InvariantCulture
        );

    public static Task UntilMemberHasWatchersAsync(string member, int count) =>
        Until.TrueAsync(async () =>
            await MetricAsync(member, "/metrics", "etcd_debugging_mvcc_watcher_total") == count
        );

    /// <summary>Runs etcdctl, which must succeed, and returns its output.</summary>
    public static async Task<string> EtcdctlAsync(string endpoint, params string[] words)
    {
        var result = await ChildProcess.RunAsync(
            Checkout.Etcdctl,
            ["--endpoints", endpoint, "--dial-timeout=60s", "--command-timeout=60s", .. words]
        );
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }
}
