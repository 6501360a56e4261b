using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Load;
using KvStore.Primitives;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>Loads on the config maps of a kube-apiserver. A failed call ends its load with an exception.</summary>
internal sealed class ConfigMaps(HttpClient http)
{
    private const string Collection = "/api/v1/namespaces/default/configmaps";
    private const int Count = 10_000;
    private const int PageMaps = 500;
    private const int FillingClients = 50;

    /// <summary>In Base64, these are 4 KiB.</summary>
    private const int RandomBytes = 3072;

    /// <summary>Each call replaces the data of a random map.</summary>
    public IWorkload Updates => new Workload("updates", () => new Updater(this));

    /// <summary>Each call reads the next page of a list of all maps. After the last page, a new list begins.</summary>
    public IWorkload Pages => new Workload("pages", () => new Lister(http));

    /// <summary>Creates all maps, and then updates them, each time in random order.</summary>
    public async Task FillAsync()
    {
        var order = Enumerable.Range(0, Count).ToArray();
        var random = new Random(1);
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = FillingClients };
        random.Shuffle(order);
        await Parallel.ForEachAsync(order, parallel, CreateAsync);
        random.Shuffle(order);
        await Parallel.ForEachAsync(order, parallel, UpdateAsync);
    }

    private async ValueTask CreateAsync(int number, CancellationToken cancellationToken)
    {
        using var body = NewVersionOf(number);
        using var created = await http.PostAsync(new Uri(Collection, UriKind.Relative), body, cancellationToken);
        created.EnsureSuccessStatusCode();
    }

    private async ValueTask UpdateAsync(int number, CancellationToken cancellationToken)
    {
        var address = new Uri($"{Collection}/{NameOf(number)}", UriKind.Relative);
        using var body = NewVersionOf(number);
        using var updated = await http.PutAsync(address, body, cancellationToken);
        updated.EnsureSuccessStatusCode();
    }

    private static string NameOf(int number) => Invariant($"map-{number}");

    /// <summary>The data is never repeated, because kube-apiserver stores no update that changes nothing.</summary>
    private static StringContent NewVersionOf(int number)
    {
        var text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(RandomBytes));
        var json =
            $$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{NameOf(number)}}"},"data":{"text":"{{text}}"} }""";
        return new StringContent(json, Encoding.UTF8, "application/json");
    }

    private sealed record Workload(string Name, Func<ILoadClient> NewClient) : IWorkload
    {
        public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) => NewClient();
    }

    private sealed class Updater(ConfigMaps maps) : ILoadClient
    {
        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            await maps.UpdateAsync(Random.Shared.Next(Count), cancellationToken);
            return 0;
        }

        public void Dispose() { }
    }

    private sealed class Lister(HttpClient http) : ILoadClient
    {
        private string _continueToken = "";

        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            var address = Invariant($"{Collection}?limit={PageMaps}&continue={Uri.EscapeDataString(_continueToken)}");
            var answer = await http.GetByteArrayAsync(new Uri(address, UriKind.Relative), cancellationToken);
            using var page = JsonDocument.Parse(answer);
            var maps = page.RootElement.GetProperty("items").GetArrayLength();
            if (maps != PageMaps)
                throw new InvalidOperationException(Invariant($"a page has {maps} maps instead of {PageMaps}"));
            var metadata = page.RootElement.GetProperty("metadata");
            _continueToken = metadata.TryGetProperty("continue", out var token) ? token.GetString()! : "";
            return answer.Length;
        }

        public void Dispose() { }
    }
}
