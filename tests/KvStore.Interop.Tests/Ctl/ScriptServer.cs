using System.Globalization;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// One member for a script. All advertise the same address, so that ids of clusters and members, terms and indexes are
/// the same and are compared, too.
/// </summary>
internal static class ScriptServer
{
    private const string Advertised = "http://127.0.0.1:2380";

    public static async Task<ServerProcess> StartAsync(string program, string folder, params string[] flags)
    {
        var ports = FreePorts.Take(2);
        string Url(int port) => string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}");
        var server = new ServerProcess(
            program,
            "single",
            ports[0],
            ports[1],
            [
                "--name",
                "single",
                "--data-dir",
                Path.Combine(folder, "data"),
                "--initial-cluster",
                "single=" + Advertised,
                "--listen-client-urls",
                Url(ports[0]),
                "--advertise-client-urls",
                Url(ports[0]),
                "--listen-peer-urls",
                Url(ports[1]),
                "--initial-advertise-peer-urls",
                Advertised,
                // Nothing slows it down so long that it elects itself again: terms are compared.
                "--heartbeat-interval",
                "1000",
                "--election-timeout",
                "10000",
                "--bcrypt-cost",
                "4",
                .. flags,
            ]
        );
        try
        {
            server.Start();
            await server.UntilReadyAsync().ConfigureAwait(false);
            return server;
        }
        catch
        {
            server.Dispose();
            throw;
        }
    }
}
