using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that the files in deploy/ set only real flags, and query only metrics that the server exposes.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class DeploymentTests(SharedHttpMember shared)
{
    private static readonly string _folder = Path.Combine(Checkout.Root, "deploy");

    public static TheoryData<string> FilesOfSettings { get; } =
    ["docker/Dockerfile", "compose/compose.yaml", "kubernetes/statefulset.yaml", "systemd/kvstore.env"];

    [Theory]
    [MemberData(nameof(FilesOfSettings))]
    public void Settings_AreFlagsWithEffect(string file)
    {
        var names = Variable()
            .Matches(File.ReadAllText(Path.Combine(_folder, file)))
            .Select(match => match.Groups[1].Value)
            .Distinct()
            .ToArray();
        names.Should().NotBeEmpty();
        foreach (var name in names)
        {
            var flag = ServerOptions.Flags.Find(name.ToLowerInvariant().Replace('_', '-'));
            (flag is { Effect: FlagEffect.Effective }).Should().BeTrue($"{file}: ETCD_{name}");
        }
    }

    [Fact]
    public async Task QueriesOfMonitoring_NameMetricsThatAreExposed()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        var text = await http.GetStringAsync(new Uri($"http://{member.Endpoint}/metrics"));
        var exposed = Exposed().Matches(text).Select(match => match.Groups[1].Value).ToHashSet(StringComparer.Ordinal);

        var queries = Queries(await File.ReadAllTextAsync(Path.Combine(_folder, "monitoring", "dashboard.json")))
            .Append(await File.ReadAllTextAsync(Path.Combine(_folder, "monitoring", "alerts.yml")));
        var named = queries
            .SelectMany(query => Metric().Matches(query).Select(match => Suffix().Replace(match.Value, "")))
            .Distinct()
            .ToArray();
        named.Length.Should().BeGreaterThan(15, $"only {named.Length} metrics are named");
        named.Except(exposed).Should().BeEmpty();
    }

    private static IEnumerable<string> Queries(string dashboard)
    {
        using var document = JsonDocument.Parse(dashboard);
        foreach (var panel in document.RootElement.GetProperty("panels").EnumerateArray())
        {
            foreach (var target in panel.GetProperty("targets").EnumerateArray())
                yield return target.GetProperty("expr").GetString()!;
        }
    }

    [GeneratedRegex(@"\bETCD_([A-Z_]+)\b")]
    private static partial Regex Variable();

    [GeneratedRegex(@"^# TYPE (\S+) ", RegexOptions.Multiline)]
    private static partial Regex Exposed();

    [GeneratedRegex(@"\b(etcd|grpc_server|process|kvstore(?!_runbook))_[a-z_]+\b")]
    private static partial Regex Metric();

    [GeneratedRegex("_(bucket|sum)$")]
    private static partial Regex Suffix();
}
