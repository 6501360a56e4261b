using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;
using KvStore.Load;
using KvStore.Primitives;

namespace KvStore.Benchmarks;

/// <summary>What the store costs under a real kube-apiserver.</summary>
internal static class KubernetesRows
{
    private const string ConfigMaps = "/api/v1/namespaces/default/configmaps";
    private const int Objects = 10_000;
    private const int Creators = 50;
    private const int Lists = 3;

    /// <summary>In Base64, these are 4 KiB.</summary>
    private const int RandomBytes = 3072;

    public static RowGroup All() =>
        new(
            "Kubernetes",
            Members: 3,
            ClusterLifetime.Round,
            [
                new Row("kube-apiserver creates 10,000 config maps of 4 KiB, 50 clients", Unit.PerSecond, CreateAsync),
                new Row("kube-apiserver lists them, in pages of 500", Unit.Milliseconds, ListAsync),
            ]
        )
        {
            UsesTls = true,
            PinsFiles = true,
            Method =
                "kube-apiserver 1.34 stores its data in three new members with mutual TLS. It takes most of the machine itself, so look at CPU and memory, "
                + "which are the store's alone. The feature `ListFromCacheSnapshot` is off, so that the pages of a list come from the store.",
            PrepareAsync = async cluster => cluster.ApiServer = await ApiServer.StartAsync(cluster),
        };

    private static async Task<Measurement> CreateAsync(RowRun run)
    {
        var http = run.Cluster.ApiServer!.Http;
        var cpu = new CpuMeter(run.Cluster);
        var tally = new Tally(TimeProvider.System);
        cpu.Note(begins: true);
        tally.Begin();
        await Parallel.ForAsync(
            0,
            Objects,
            new ParallelOptions { MaxDegreeOfParallelism = Creators },
            async (number, token) =>
            {
                var started = Stopwatch.GetTimestamp();
                using var body = new StringContent(ConfigMap(number), Encoding.UTF8, "application/json");
                using var created = await http.PostAsync(new Uri(ConfigMaps, UriKind.Relative), body, token);
                created.EnsureSuccessStatusCode();
                tally.Succeeded(started, bytes: 0);
            }
        );
        tally.End();
        cpu.Note(begins: false);
        var result = tally.Result("create");
        return ClusterLoad.Of(result, cpu, run);
    }

    private static string ConfigMap(int number)
    {
        var bytes = new byte[RandomBytes];
        new Prng((ulong)number + 1).Fill(bytes);
        return string.Create(
            CultureInfo.InvariantCulture,
            $$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"map-{{number}}"},"data":{"text":"{{Convert.ToBase64String(bytes)}}"} }"""
        );
    }

    private static async Task<Measurement> ListAsync(RowRun run)
    {
        await run.Cluster.SettleAsync();
        var cpu = new CpuMeter(run.Cluster);
        cpu.Note(begins: true);
        var started = Stopwatch.GetTimestamp();
        var missing = 0;
        for (var list = 0; list < Lists; list++)
            missing += Math.Abs(Objects - await CountAsync(run.Cluster.ApiServer!.Http));
        var took = Stopwatch.GetElapsedTime(started);
        cpu.Note(begins: false);
        return new Measurement
        {
            Figure = took.TotalMilliseconds / Lists,
            CpuMicros = cpu.MicrosFor(Lists),
            Failures = missing,
        }.WithPeaksOf(run.Cluster);
    }

    private static async Task<int> CountAsync(HttpClient http)
    {
        var count = 0;
        var next = "";
        do
        {
            var address = new Uri($"{ConfigMaps}?limit=500&continue={Uri.EscapeDataString(next)}", UriKind.Relative);
            using var page = JsonDocument.Parse(await http.GetByteArrayAsync(address));
            count += page.RootElement.GetProperty("items").GetArrayLength();
            next = page.RootElement.GetProperty("metadata").TryGetProperty("continue", out var token)
                ? token.GetString()!
                : "";
        } while (next.Length > 0);
        return count;
    }
}
