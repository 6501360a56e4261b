using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace KvStore.Machines.Tests;

/// <summary>
/// Makes podman's arguments from a pod as the API server has it. Volumes are folders below <paramref name="folder"/>. A
/// hosts file stands in for the cluster's DNS: pod n of the StatefulSet has the address <paramref name="subnet"/>.10n.
/// </summary>
internal sealed class PodTranslator(HttpClient api, string folder, string subnet)
{
    private const int MembersMax = 9;

    public async Task<List<string>> ArgumentsAsync(JsonNode pod)
    {
        var spec = pod["spec"]!;
        var container = ContainerOf(pod);
        var user = spec["securityContext"]!;
        var security = container["securityContext"]!;
        container["imagePullPolicy"]!.ToString().Should().NotBe("Always", "the image is in no registry");
        List<string> arguments =
        [
            $"--user={user["runAsUser"]}:{user["runAsGroup"]}",
            $"--group-add={user["fsGroup"]}",
            $"--read-only={security["readOnlyRootFilesystem"]}",
            $"--cap-drop={security["capabilities"]!["drop"]![0]}",
            "--read-only-tmpfs=false",
            "--no-healthcheck",
            "--dns=none",
            "--http-proxy=false",
        ];
        if (spec["subdomain"] is { } service)
        {
            var domain = $"{service}.{pod["metadata"]!["namespace"]}.svc";
            arguments.Add("--ip=" + AddressOf(pod));
            arguments.AddRange(
                Enumerable
                    .Range(0, MembersMax)
                    .Select(n => $"--add-host=kvstore-{n}.{domain}.cluster.local kvstore-{n}.{domain}:{subnet}.10{n}")
            );
        }

        arguments.AddRange((await VariablesAsync(pod)).Select(variable => $"--env={variable.Key}={variable.Value}"));
        foreach (var mount in Items(container["volumeMounts"]))
        {
            var volume = Items(spec["volumes"])
                .Single(candidate => JsonNode.DeepEquals(candidate["name"], mount["name"]));
            arguments.Add(
                $"--volume={await FolderAsync(pod, volume)}:{mount["mountPath"]}:{(mount["readOnly"] is null ? "rw" : "ro")}"
            );
        }

        if (container["command"] is { } command)
            arguments.Add("--entrypoint=" + command.ToJsonString());
        return
        [
            .. arguments,
            container["image"]!.ToString(),
            .. Items(container["args"]).Select(word => word.ToString()),
        ];
    }

    public List<string> ProbesOf(JsonNode pod) =>
        [
            .. from property in ContainerOf(pod).AsObject()
            where property.Key.EndsWith("Probe", StringComparison.Ordinal)
            let request = property.Value!["httpGet"]!
            let port = Items(ContainerOf(pod)["ports"])
                .Single(candidate => JsonNode.DeepEquals(candidate["name"], request["port"]))
            select $"http://{AddressOf(pod)}:{port["containerPort"]}{request["path"]}",
        ];

    private string AddressOf(JsonNode pod) => $"{subnet}.10{pod["metadata"]!["name"]!.ToString()[^1]}";

    private async Task<Dictionary<string, string>> VariablesAsync(JsonNode pod)
    {
        var variables = new Dictionary<string, string>();
        foreach (var reference in Items(ContainerOf(pod)["envFrom"]).Select(source => source["configMapRef"]!))
        {
            try
            {
                foreach (
                    var (name, value) in (await GetAsync(pod, "configmaps/" + reference["name"]))["data"]!.AsObject()
                )
                    variables[name] = value!.ToString();
            }
            catch (HttpRequestException missing)
                when (missing.StatusCode == HttpStatusCode.NotFound && reference["optional"] is not null)
            {
                // An optional ConfigMap that does not exist adds no variables.
            }
        }

        foreach (var variable in Items(ContainerOf(pod)["env"]))
        {
            variables[variable["name"]!.ToString()] = variable["valueFrom"] is { } source
                ? ValueFrom(pod, source)
                : Regex.Replace(variable["value"]!.ToString(), @"\$\((\w+)\)", match =>
                    variables[match.Groups[1].Value]
                );
        }

        return variables;
    }

    private static string ValueFrom(JsonNode pod, JsonNode source)
    {
        if (source["fieldRef"] is { } reference)
            return At(pod, reference["fieldPath"]!);
        var quantity = At(ContainerOf(pod)["resources"]!, source["resourceFieldRef"]!["resource"]!);
        quantity.Should().EndWith("Gi");
        return $"{long.Parse(quantity[..^2], CultureInfo.InvariantCulture) << 30}";
    }

    /// <summary>
    /// Creates a volume's folder. As with a kubelet, the folder belongs to root, and the pod reaches it through its
    /// fsGroup.
    /// </summary>
    private async Task<string> FolderAsync(JsonNode pod, JsonNode volume)
    {
        var name = volume["persistentVolumeClaim"] is { } claim
            ? (await GetAsync(pod, "persistentvolumeclaims/" + claim["claimName"]))["spec"]!["volumeName"]!.ToString()
            : $"{pod["metadata"]!["uid"]}-{volume["name"]}";
        var path = Path.Combine(folder, name);
        await Host.RunAsync(
            "install",
            "-d",
            "-m",
            "2770",
            "-g",
            pod["spec"]!["securityContext"]!["fsGroup"]!.ToString(),
            path
        );
        if (volume["secret"] is { } secret)
        {
            foreach (
                var (file, content) in (await GetAsync(pod, "secrets/" + secret["secretName"]))["data"]!.AsObject()
            )
            {
                await File.WriteAllBytesAsync(Path.Combine(path, file), Convert.FromBase64String(content!.ToString()));
                await Host.RunAsync(
                    "chmod",
                    Convert.ToString((int)secret["defaultMode"]!, 8),
                    Path.Combine(path, file)
                );
            }
        }

        return path;
    }

    private async Task<JsonNode> GetAsync(JsonNode pod, string path) =>
        (await api.GetFromJsonAsync<JsonNode>($"namespaces/{pod["metadata"]!["namespace"]}/{path}"))!;

    private static JsonNode ContainerOf(JsonNode pod) => Items(pod["spec"]!["containers"]).Single();

    private static IEnumerable<JsonNode> Items(JsonNode? list) => list?.AsArray().OfType<JsonNode>() ?? [];

    private static string At(JsonNode root, JsonNode path) =>
        path.ToString().Split('.').Aggregate(root, (node, name) => node[name]!).ToString();
}
