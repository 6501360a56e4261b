using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Measures whatever is not data, while the cluster is at rest. Starts and backups are measured in processor time and
/// in bytes read, which other programs on the machine hardly change.
/// </summary>
internal sealed partial class AgeMeasures(AgingCluster cluster)
{
    private const double Mebi = 1 << 20;
    private const int SegmentMebibytes = 64;

    private readonly SortedDictionary<string, Trend> _trends = new(StringComparer.Ordinal);
    private int _rounds;

    /// <summary>The highest ratio of any member in any round.</summary>
    public double FilesPerDataMost { get; private set; }

    public IEnumerable<string> All => _rounds == 0 ? [] : _trends.Values.Select(trend => trend.Describe(_rounds));

    public IEnumerable<string> Grown =>
        _trends.Values.Where(trend => trend.HasGrown(_rounds)).Select(trend => trend.Describe(_rounds));

    public async Task TakeAsync()
    {
        var members = cluster.Processes.Members;
        var ratios = await Task.WhenAll(members.Select(cluster.FilesPerDataAsync));
        FilesPerDataMost = Math.Max(FilesPerDataMost, ratios.Max());
        Add("table files for each byte of data", ratios.Max(), slack: 0.3);
        MeasureFiles(cluster.Oldest);
        MeasureFiles(members[1]);
        await MeasureProcessAsync(cluster.Oldest);
        await AgingCluster.RetryAsync(MeasureBackupAsync);
        await MeasureStartAsync(members[1]);
        _rounds++;
    }

    private void MeasureFiles(ServerProcess member)
    {
        foreach (var kind in cluster.FilesOf(member).GroupBy(static file => KindOf(file.Name)))
        {
            var (files, mebibytes) = SlackOf(kind.Key);
            Add($"{member.Name} {kind.Key}, files", kind.Count(), files);
            Add($"{member.Name} {kind.Key}, MiB", kind.Sum(static file => file.Length) / Mebi, mebibytes);
        }
    }

    private static string KindOf(string fileName) => Numbers().Replace(fileName, "N");

    /// <summary>
    /// Some kinds of files grow to a limit and then start anew, which may take longer than the early rounds.
    /// </summary>
    private static (int Files, double Mebibytes) SlackOf(string kind) =>
        kind switch
        {
            "N.sst" => (16, 8),
            "N-N.wal" => (1, SegmentMebibytes),
            "LOG" => (1, 4),
            "LOG.old.N" => (3, 12),
            "MANIFEST-N" => (1, 0.25),
            _ => (1, 0.05),
        };

    private async Task MeasureProcessAsync(ServerProcess member)
    {
        var process = member.Process.Id;
        Add($"{member.Name} descriptors", ProcessFigures.Of(process).Descriptors, slack: 16);
        Add($"{member.Name} threads", Directory.GetDirectories($"/proc/{process}/task").Length, slack: 2);
        Add($"{member.Name} memory, MiB", member.OwnMemoryBytes() / Mebi, slack: 8);
        Add($"{member.Name} series of metrics", (await cluster.MetricsAsync(member)).Samples.Count(), slack: 0);
    }

    private async Task MeasureBackupAsync()
    {
        var before = WorkOf(cluster.Oldest);
        await cluster.BackUpAsync(cluster.Oldest);
        var after = WorkOf(cluster.Oldest);
        Add("backup, processor seconds", after.Seconds - before.Seconds, slack: 0.1);
        Add("backup, MiB read", after.ReadMebibytes - before.ReadMebibytes, slack: 8);
    }

    private async Task MeasureStartAsync(ServerProcess member)
    {
        await AgingCluster.RestartAsync(member, kills: false);
        var work = WorkOf(member);
        Add("start, processor seconds", work.Seconds, slack: 0.2);
        Add("start, MiB read", work.ReadMebibytes, slack: SegmentMebibytes);
    }

    private static (double Seconds, double ReadMebibytes) WorkOf(ServerProcess member)
    {
        // The first line is "rchar: BYTES", which includes reads from the page cache.
        var read = File.ReadLines($"/proc/{member.Process.Id}/io").First().Split(' ')[1];
        var seconds = ProcessFigures.Of(member.Process.Id).Processor.TotalSeconds;
        return (seconds, long.Parse(read, CultureInfo.InvariantCulture) / Mebi);
    }

    private void Add(string name, double value, double slack)
    {
        _trends.TryAdd(name, new Trend(name, slack));
        _trends[name].Add(_rounds, value);
    }

    [GeneratedRegex("[0-9a-f]{16}|[0-9]+")]
    private static partial Regex Numbers();
}
