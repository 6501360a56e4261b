using System.Globalization;
using System.Text;
using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Fills a member until it refuses writes. Its metrics must show that, the alerts must fire, and the space must be
/// reclaimable.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class FullMemberTests
{
    private const long Quota = 8_000_000;

    /// <summary>
    /// How long Prometheus sees each metrics page. This exceeds the `for` duration and the range of every rule.
    /// </summary>
    private const int StepMinutes = 30;

    private static readonly string _rulesPath = Path.Combine(Checkout.Root, "deploy/monitoring/alerts.yml");
    private static readonly string _rules = File.ReadAllText(_rulesPath);

    [Fact]
    public async Task Quota_Figures_AndAlerts_AgreeUntilTheSpaceIsBack()
    {
        using var folder = new TestFolder();
        var data = folder.Combine("data");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            data,
            "--quota-backend-bytes",
            Quota.ToString(CultureInfo.InvariantCulture)
        );
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();

        var (puts, refusal) = await FillAsync(http, member);

        refusal.Should().Contain("etcdserver: mvcc: database space exceeded");
        var full = await MetricsPage.ReadAsync(http, member);
        var status = await AskAsync(http, member, "/v3/maintenance/status", "{}");
        full["etcd_mvcc_db_total_size_in_bytes"].Should().BeInRange(0.94 * Quota, Quota);
        full["etcd_server_quota_backend_bytes"].Should().Be(Quota);
        Assert.Equal(
            (full["etcd_mvcc_db_total_size_in_bytes"], full["etcd_mvcc_db_total_size_in_use_in_bytes"], Quota),
            (Number(status, "dbSize"), Number(status, "dbSizeInUse"), Number(status, "dbSizeQuota"))
        );

        await AskAsync(http, member, "/v3/kv/compaction", $$"""{"revision":"{{puts + 1}}"}""");
        await AskAsync(http, member, "/v3/maintenance/defragment", "{}");
        await AskAsync(
            http,
            member,
            "/v3/maintenance/alarm",
            $$"""{"action":"DEACTIVATE","alarm":"NOSPACE","memberID":"{{Self(status)}}"}"""
        );
        var freed = await MetricsPage.ReadAsync(http, member);
        freed["etcd_mvcc_db_total_size_in_bytes"].Should().BeInRange(1, 0.06 * Quota);
        await member.UntilLoggedAsync("finished defragmenting directory");
        Line(member, "defragmenting").GetProperty("msg").GetString().Should().Be("finished defragmenting directory");
        (await AskAsync(http, member, "/v3/kv/put", Put)).Should().Contain("revision");

        // With the quota off, the same puts make the database equally large but raise no alarm.
        await member.TerminateAsync();
        using var unlimited = member.With("--quota-backend-bytes", "-1");
        unlimited.Start();
        await unlimited.UntilReadyAsync();
        for (var i = 0; i < puts; i++)
            await AskAsync(http, unlimited, "/v3/kv/put", Put);
        var free = await MetricsPage.ReadAsync(http, unlimited);
        free["etcd_server_quota_backend_bytes"].Should().Be(-1);
        free["etcd_mvcc_db_total_size_in_bytes"].Should().BeGreaterThan(0.94 * Quota);

        var test = folder.Combine("alerts.test.yml");
        await File.WriteAllTextAsync(test, AlertTest([(full, ["SpaceLow", "AlarmRaised"]), (freed, []), (free, [])]));
        var judged = await ChildProcess.RunAsync(Checkout.Promtool, ["test", "rules", test]);
        judged.ExitCode.Should().Be(0, judged.Output + judged.Errors);
    }

    /// <summary>Maintenance jobs for etcd defragment, and clear the alarm, only if they see unused space.</summary>
    [Theory]
    [InlineData("defrag")]
    [InlineData("alarm disarm")]
    public async Task Size_DuringNoSpace_KeepsItsPeakOverACompactionAndARestart(string endingCommand)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Path, $"--quota-backend-bytes={Quota}");
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();
        var (puts, _) = await FillAsync(http, member);
        await AskAsync(http, member, "/v3/kv/compaction", $$"""{"revision":"{{puts + 1}}","physical":true}""");
        await AssertUnusedAsync(0.85 * Quota, Quota);

        var saved = folder.Combine("member/snap/db-0/peak-size");
        await Until.TrueAsync(() => File.Exists(saved));
        await member.TerminateAsync();
        member.Start();
        await member.UntilLoggedAsync("ready to serve client requests");
        await AssertUnusedAsync(0.85 * Quota, Quota);

        await Kvctl.At(member.Endpoint).SucceedAsync(endingCommand.Split(' '));
        await AssertUnusedAsync(0, 0);

        async Task AssertUnusedAsync(double bytesMin, double bytesMax)
        {
            var status = await AskAsync(http, member, "/v3/maintenance/status", "{}");
            double size = Number(status, "dbSize");
            (size - Number(status, "dbSizeInUse")).Should().BeInRange(bytesMin, bytesMax);
            (await MetricsPage.ReadAsync(http, member))["etcd_mvcc_db_total_size_in_bytes"].Should().Be(size);
        }
    }

    [Fact]
    public async Task Defragment_AfterACompaction_ShrinksTheFiles()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();
        var (random, value) = (new Random(1), new byte[400_000]);
        for (var i = 0; i < 10; i++)
        {
            random.NextBytes(value);
            await AskAsync(
                http,
                member,
                "/v3/kv/put",
                $$"""{"key":"YQ==","value":"{{Convert.ToBase64String(value)}}"}"""
            );
        }

        (await DefragmentedBytesAsync()).Should().BeGreaterThan(10 * value.Length);
        await AskAsync(http, member, "/v3/kv/compaction", """{"revision":"11"}""");
        (await DefragmentedBytesAsync()).Should().BeInRange(value.Length, 2 * value.Length);

        async Task<double> DefragmentedBytesAsync()
        {
            await AskAsync(http, member, "/v3/maintenance/defragment", "{}");
            return (await MetricsPage.ReadAsync(http, member))["kvstore_store_files_size_in_bytes"];
        }
    }

    /// <summary>
    /// A put whose value compresses to almost nothing, so that the size on disk says little about the quota.
    /// </summary>
    private static string Put { get; } = $$"""{"key":"YQ==","value":"{{Convert.ToBase64String(new byte[400_000])}}"}""";

    private static async Task<(int Puts, string Refusal)> FillAsync(HttpClient http, ServerProcess member)
    {
        for (var puts = 0; puts < 200; puts++)
        {
            var answer = await AskAsync(http, member, "/v3/kv/put", Put);
            if (!answer.Contains("revision", StringComparison.Ordinal))
                return (puts, answer);
        }

        throw new InvalidOperationException("the quota never struck");
    }

    private static async Task<string> AskAsync(HttpClient http, ServerProcess member, string path, string body)
    {
        using var content = new StringContent(body, Encoding.UTF8);
        using var response = await http.PostAsync(new Uri($"http://{member.Endpoint}{path}"), content);
        return await response.Content.ReadAsStringAsync();
    }

    private static long Number(string status, string name)
    {
        using var document = JsonDocument.Parse(status);
        return long.Parse(document.RootElement.GetProperty(name).GetString()!, CultureInfo.InvariantCulture);
    }

    private static string Self(string status)
    {
        using var document = JsonDocument.Parse(status);
        return document.RootElement.GetProperty("header").GetProperty("member_id").GetString()!;
    }

    private static JsonElement Line(ServerProcess member, string word) =>
        JsonSerializer.Deserialize<JsonElement>(
            member.Process.Errors.Split('\n').Single(line => line.Contains(word, StringComparison.Ordinal))
        );

    /// <summary>
    /// Builds a promtool test that replays the metrics pages of a single member in order, and expects exactly the given
    /// alerts after each page.
    /// </summary>
    private static string AlertTest((MetricsPage Page, string[] Alerts)[] steps)
    {
        var text = new StringBuilder(
            $"rule_files: ['{_rulesPath}']\nevaluation_interval: 1m\ntests:\n- interval: 1m\n  input_series:\n"
        );
        foreach (
            var sample in steps
                .SelectMany(step => step.Page.Samples)
                .Append("up")
                .Distinct()
                .Where(sample => MattersTo(steps, sample))
        )
        {
            // Other programs share this machine's disk, so the replay shows the disk as empty.
            var replayed = sample.Replace("_disk_free_bytes", "_disk_size_bytes", StringComparison.Ordinal);
            var values = string.Join(
                ' ',
                steps.Select(step =>
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{(sample == "up" ? 1 : step.Page[replayed]):F9}x{StepMinutes - 1}"
                    )
                )
            );
            text.Append(
                $"  - series: '{Labelled(sample, "instance=\"m1\",job=\"kvstore\"").Replace("'", "''", StringComparison.Ordinal)}'\n    values: '{values}'\n"
            );
        }

        text.Append("  promql_expr_test:\n");
        for (var i = 0; i < steps.Length; i++)
        {
            text.Append(
                $"  - expr: 'count by (alertname) (ALERTS{{alertstate=\"firing\"}})'\n    eval_time: {(i + 1) * StepMinutes - 1}m\n"
            );
            var samples = steps[i].Alerts.Select(alert => $"{{labels: '{{alertname=\"{alert}\"}}', value: 1}}");
            text.Append($"    exp_samples: [{string.Join(", ", samples)}]\n");
        }

        return text.ToString();
    }

    /// <summary>
    /// Skips samples that would only slow promtool down: metrics that no rule uses, and gRPC counters that stay zero.
    /// </summary>
    private static bool MattersTo((MetricsPage Page, string[] Alerts)[] steps, string sample) =>
        _rules.Contains(sample.Split('{')[0], StringComparison.Ordinal)
        && (!sample.StartsWith("grpc_", StringComparison.Ordinal) || steps.Any(step => step.Page[sample] > 0));

    private static string Labelled(string sample, string labels) =>
        sample.EndsWith('}') ? $"{sample[..^1]},{labels}}}" : $"{sample}{{{labels}}}";
}
