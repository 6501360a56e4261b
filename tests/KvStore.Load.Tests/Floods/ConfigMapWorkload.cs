using KvStore.Benchmarks;
using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Load.Tests;

/// <summary>Updates or lists large ConfigMaps through an API server.</summary>
internal sealed class ConfigMapWorkload : IWorkload
{
    private const string Path = "/api/v1/namespaces/default/configmaps";
    private const int Maps = 32;

    /// <summary>This many bytes become 200 kB in base64.</summary>
    private const int RandomBytes = 150_000;

    private readonly Func<int, Prng, Task> _call;

    private ConfigMapWorkload(Func<int, Prng, Task> call) => _call = call;

    public string Name => "ConfigMaps";

    /// <summary>Creates the ConfigMaps that the workload updates and lists.</summary>
    public static async Task CreateAsync(HttpClient api)
    {
        var random = new Prng(0);
        for (var number = 0; number < Maps; number++)
            await SendAsync(api, HttpMethod.Post, Path, Map(number, random));
    }

    public static CallerGroup Updates(HttpClient api, int callers)
    {
        Task UpdateAsync(int number, Prng random) =>
            SendAsync(api, HttpMethod.Put, $"{Path}/{NameOf(number)}", Map(number, random));
        return new("updates of ConfigMaps", new ConfigMapWorkload(UpdateAsync), callers) { Connections = 0 };
    }

    public static CallerGroup Lists(HttpClient api, int callers)
    {
        var lists = new ConfigMapWorkload((_, _) => SendAsync(api, HttpMethod.Get, Path, body: null));
        return new("lists of ConfigMaps", lists, callers) { Connections = 0 };
    }

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) => new StepsClient(() => _call(number, random));

    private static string NameOf(int number) => $"map-{number % Maps}";

    /// <summary>
    /// Returns a ConfigMap with new random data, because the API server does not store an update that changes nothing.
    /// </summary>
    private static JsonContent Map(int number, Prng random)
    {
        var bytes = new byte[RandomBytes];
        random.Fill(bytes);
        return JsonContent.Create(new { metadata = new { name = NameOf(number) }, data = new { bytes } });
    }

    private static async Task SendAsync(HttpClient api, HttpMethod method, string path, HttpContent? body)
    {
        using var request = new HttpRequestMessage(method, path) { Content = body };
        // Protobuf is cheaper for the API server than JSON, so more of the load reaches the store.
        request.Headers.Accept.ParseAdd("application/vnd.kubernetes.protobuf");
        try
        {
            using var answer = await api.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            answer.EnsureSuccessStatusCode();
            await answer.Content.CopyToAsync(Stream.Null);
        }
        catch (Exception failed) when (failed is HttpRequestException or TaskCanceledException)
        {
            // A LoadRun counts only this exception as a failed call.
            throw new GrpcException(StatusCode.Unknown, failed.Message);
        }
    }
}
