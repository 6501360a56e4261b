using System.Text;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// The output of each test case in testdata/rows.sh, where the command `row` starts a case. kvctl runs against KvStore.
/// The output of etcdctl against etcd comes from a recording (<see cref="RecordedAnswers"/>).
/// </summary>
public sealed class TerminalRuns : IAsyncLifetime
{
    private const string Mark = "=== ";

    /// <summary>The timeout allows for some hundred commands on a busy machine.</summary>
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(8);

    private readonly TestFolder _folder = new();

    private static string Script { get; } =
        Path.Combine(Checkout.Root, "tests/KvStore.Interop.Tests/Terminals/testdata/rows.sh");

    public static IEnumerable<string> Rows =>
        File.ReadLines(Script)
            .Where(line => line.StartsWith("row '", StringComparison.Ordinal))
            .Select(line => line[5..^1]);

    public IReadOnlyDictionary<string, string> Etcdctl { get; private set; } = new Dictionary<string, string>();

    public IReadOnlyDictionary<string, string> Kvctl { get; private set; } = new Dictionary<string, string>();

    public async ValueTask InitializeAsync()
    {
        var recorded = await RecordedAnswers.OfAsync("Terminals/testdata/rows", async () =>
            [
                .. (await RunAsync(Checkout.Etcdctl, Checkout.Etcd)).Select(row => new ScriptStep(
                    row.Key,
                    row.Value,
                    NeedsNoServer: false,
                    IsByKvctl: false
                )),
            ]
        );
        Etcdctl = recorded.ToDictionary(row => row.Title, row => row.Result);
        Kvctl = await RunAsync(Checkout.Ctl, Checkout.Server);
    }

    public ValueTask DisposeAsync()
    {
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task<Dictionary<string, string>> RunAsync(string tool, string program)
    {
        var own = Directory.CreateDirectory(_folder.Combine(Path.GetFileName(tool))).FullName;
        using var server = ServerProcess.OneMember(program, Path.Combine(own, "data"), "--bcrypt-cost", "4");
        server.Start();
        await server.UntilReadyAsync();
        // Both tools run under the name etcdctl, which they print. That name also makes kvctl behave as etcdctl.
        var link = Path.Combine(own, "etcdctl");
        File.CreateSymbolicLink(link, tool);
        var work = Directory.CreateDirectory(Path.Combine(own, "work")).FullName;
        var environment = new Dictionary<string, string> { ["ETCDCTL_ENDPOINTS"] = server.Endpoint };
        var result = await ChildProcess.RunAsync("bash", [Script, link, work], environment: environment, limit: _limit);
        return result
            .Output.Split('\n' + Mark)
            .Skip(1)
            .Select(row => row.Split('\n', 2))
            .ToDictionary(row => row[0], row => AsBytes(WithoutLog(row[1])));
    }

    /// <summary>Converts text to the form of recorded outputs, which have one char for each UTF-8 byte.</summary>
    private static string AsBytes(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    /// <summary>
    /// Removes JSON log lines, in which etcd's client reports retries and kvctl reports why no server answered.
    /// </summary>
    private static string WithoutLog(string text) =>
        string.Join('\n', text.Split('\n').Where(line => !line.StartsWith("{\"level\":", StringComparison.Ordinal)));
}
