using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A fake Kubernetes API server with just enough for a dry run of Helm. It lists the resource kinds that the chart
/// uses, and serves the objects that a test passes in.
/// </summary>
internal sealed class FakeKubernetesApi : IAsyncDisposable
{
    private static readonly Dictionary<string, string[]> _kinds = new()
    {
        ["v1"] = ["ConfigMap", "PersistentVolumeClaim", "Pod", "Secret", "Service"],
        ["apps/v1"] = ["StatefulSet"],
        ["batch/v1"] = ["CronJob", "Job"],
        ["policy/v1"] = ["PodDisruptionBudget"],
        ["networking.k8s.io/v1"] = ["NetworkPolicy"],
        ["cert-manager.io/v1"] = ["Certificate"],
        ["monitoring.coreos.com/v1"] = ["PrometheusRule", "ServiceMonitor"],
    };

    private readonly HttpListener _listener = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly JsonNode[] _objects;
    private readonly Task _serving;

    public FakeKubernetesApi(IEnumerable<string> objects)
    {
        _objects = [.. objects.Select(static text => JsonNode.Parse(text)!)];
        _listener.Prefixes.Add(Url + "/");
        _listener.Start();
        _serving = ServeAsync();
    }

    public string Url { get; } = FormattableString.Invariant($"http://127.0.0.1:{FreePorts.Take(1)[0]}");

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _listener.Close();
        _stop.Dispose();
    }

    private async Task ServeAsync()
    {
        while (true)
        {
            var call = await _listener.GetContextAsync().WaitAsync(_stop.Token);
            var answer = Answer(call.Request.Url!.AbsolutePath.Split('/', StringSplitOptions.RemoveEmptyEntries));
            call.Response.StatusCode = (int)(answer is null ? HttpStatusCode.NotFound : HttpStatusCode.OK);
            call.Response.ContentType = "application/json";
            call.Response.Close(answer is null ? [] : JsonSerializer.SerializeToUtf8Bytes(answer), willBlock: true);
        }
    }

    private object? Answer(string[] path) =>
        path switch
        {
            ["version"] => new
            {
                major = "1",
                minor = "30",
                gitVersion = "v1.30.0",
            },
            ["api"] => new { versions = _kinds.Keys.Take(1) },
            ["apis"] => new { groups = _kinds.Keys.Skip(1).Select(Group) },
            ["api", "v1"] => Resources("v1"),
            ["apis", var group, "v1"] => Resources(group + "/v1"),
            [.., "namespaces", _, var resource] => ListOf(resource),
            [.., "namespaces", _, var resource, var name] => Array.Find(_objects, found =>
                ResourceOf((string)found["kind"]!) == resource && (string?)found["metadata"]!["name"] == name
            ),
            _ => null,
        };

    private static object Group(string groupVersion) =>
        new { name = groupVersion.Split('/')[0], versions = new[] { new { groupVersion, version = "v1" } } };

    private static object Resources(string groupVersion) =>
        new
        {
            groupVersion,
            resources = _kinds[groupVersion]
                .Select(static kind => new
                {
                    name = ResourceOf(kind),
                    kind,
                    namespaced = true,
                }),
        };

    private JsonObject ListOf(string resource)
    {
        var matches =
            from version in _kinds
            from name in version.Value
            where ResourceOf(name) == resource
            select (version.Key, name);
        var (apiVersion, kind) = matches.Single();
        var items = _objects.Where(found => (string?)found["kind"] == kind).Select(static found => found.DeepClone());
        return new JsonObject
        {
            ["apiVersion"] = apiVersion,
            ["kind"] = kind + "List",
            ["items"] = new JsonArray([.. items]),
        };
    }

    private static string ResourceOf(string kind) => kind.ToLowerInvariant() + "s";
}
