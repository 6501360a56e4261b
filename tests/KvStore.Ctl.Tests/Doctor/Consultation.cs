using System.Text.Json;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>One run of `kvctl doctor -w json`, as a script sees it.</summary>
internal sealed record Consultation(int ExitCode, string Output)
{
    /// <summary>A busy machine is slow, and tests run at loopback addresses. Tests of these findings ask for them.</summary>
    public const string Slow = "LogSyncSlow,StoreWriteSlow,PeersSlow", Open = "NoTls,NoAuthentication";

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private JsonElement Json => JsonElement.Parse(Output);

    public string Status => Json.GetProperty("status").GetString()!;

    public List<string> Names => [.. Findings.Select(static finding => finding.GetProperty("name").GetString()!).Distinct()];

    public List<string> Unchecked => [.. Json.GetProperty("unchecked").EnumerateArray().Select(static text => text.GetString()!)];

    private IEnumerable<JsonElement> Findings => Json.GetProperty("findings").EnumerateArray();

    public string TextOf(string name) =>
        string.Join(' ', Findings.Where(finding => finding.GetProperty("name").GetString() == name).Select(static finding => finding.GetProperty("text").GetString()));

    public static KvClient ClientOf(ServerProcess member) =>
        new(new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = TimeSpan.FromMinutes(1), ConnectTimeout = TimeSpan.FromMinutes(1) });

    /// <summary>Later words override the defaults.</summary>
    public static async Task<Consultation> AtAsync(string endpoints, string ignored, params string[] words)
    {
        var run = new CtlRun();
        var code = await run.RunAsync([.. CtlWords.At(endpoints), "doctor", "-w=json", "--interval=100ms", $"--ignore={ignored}", .. words]);
        run.Errors.Should().BeEmpty();
        return new Consultation(code, run.Output);
    }

    /// <summary>Asks until exactly these findings come, in this order, because a fault takes a while to show.</summary>
    public static async Task<Consultation> UntilAsync(string[] names, string endpoints, string ignored, params string[] words)
    {
        using var limit = new CancellationTokenSource(Patience);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        var last = await AtAsync(endpoints, ignored, words);
        while (!last.Names.SequenceEqual(names) && !limit.IsCancellationRequested && await poll.WaitForNextTickAsync())
            last = await AtAsync(endpoints, ignored, words);
        last.Names.Should().Equal(names, last.Output.Replace('{', '(').Replace('}', ')'));
        return last;
    }
}
