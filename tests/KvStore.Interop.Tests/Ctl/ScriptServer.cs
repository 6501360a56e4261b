using System.Globalization;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Starts a single member for a script. Every such member advertises the same peer URL, so that cluster IDs, member
/// IDs, terms and indexes are equal and can be compared.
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
                // Terms are compared, so the timeouts are long enough that no stall causes a second election.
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
