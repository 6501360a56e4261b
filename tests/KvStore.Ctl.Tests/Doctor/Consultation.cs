using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>One run of `kvctl doctor -w json`, as a script sees it.</summary>
internal sealed record Consultation(int ExitCode, string Output)
{
    /// <summary>
    /// Groups of `kvctl doctor` findings that tests ignore, because a test machine may be slow or full, tests kill
    /// members, and members run with etcd's defaults. The tests of these findings do not ignore them.
    /// </summary>
    public const string Slow = "LogSyncSlow,StoreWriteSlow,PeersSlow," + Machine,
        Machine = "LeaderChangesOften,DiskLow,DiskBusy,MemberRestarts," + Defaults,
        Open = "NoTls,NoAuthentication",
        Defaults = "FoundingAllowed,NoCompaction";

    /// <summary>
    /// A flag for members that get writes which a test does not repeat. With it, a short stall causes no election.
    /// </summary>
    public const string SteadyLeader = "--election-timeout=5000";

    private JsonElement Json => JsonElement.Parse(Output);

    public string Status => Json.GetProperty("status").GetString()!;

    public List<string> Names =>
        [.. Findings.Select(static finding => finding.GetProperty("name").GetString()!).Distinct()];

    public List<string> Unchecked =>
        [.. Json.GetProperty("unchecked").EnumerateArray().Select(static text => text.GetString()!)];

    private IEnumerable<JsonElement> Findings => Json.GetProperty("findings").EnumerateArray();

    public string TextOf(string name) =>
        string.Join(
            ' ',
            Findings
                .Where(finding => finding.GetProperty("name").GetString() == name)
                .Select(static finding => finding.GetProperty("text").GetString())
        );

    public string AdviceOf(string name) =>
        Findings.First(finding => finding.GetProperty("name").GetString() == name).GetProperty("advice").GetString()!;

    /// <summary>
    /// Runs, in order, the kvctl commands in a finding's advice that match <c>beginning</c>. Returns the last command's
    /// output.
    /// </summary>
    public async Task<string> FollowAsync(
        string name,
        string endpoints,
        string beginning,
        params (string Placeholder, object Value)[] values
    )
    {
        var commands = Regex.Matches(AdviceOf(name), $"`kvctl ((?:{beginning})[^`]*)`");
        var output = "";
        commands.Should().NotBeEmpty(AdviceOf(name));
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        foreach (Match command in commands)
        {
            string[] words =
            [
                .. command
                    .Groups[1]
                    .Value.Split(' ')
                    .Select(word => $"{values.FirstOrDefault(value => value.Placeholder == word).Value ?? word}"),
            ];
            // A cluster refuses membership changes for some seconds after a member has connected.
            await Until.TrueAsync(
                IsAcceptedAsync,
                interval: TimeSpan.FromMilliseconds(250),
                cancellationToken: limit.Token
            );

            async Task<bool> IsAcceptedAsync()
            {
                var run = new CtlRun();
                if (await run.RunAtAsync(endpoints, words) != 0)
                {
                    run.Errors.Should().Contain("unhealthy cluster", command.Value);
                    return false;
                }

                output = run.Output;
                return true;
            }
        }

        return output;
    }

    /// <summary>The findings to ignore, without the one that a test looks for.</summary>
    public static string Except(string ignored, string name) => string.Join(',', ignored.Split(',').Except([name]));

    public static KvClient ClientOf(ServerProcess member) =>
        new(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                CallTimeout = TimeSpan.FromMinutes(1),
                ConnectTimeout = TimeSpan.FromMinutes(1),
            }
        );

    /// <summary>Runs doctor once. The flags in <c>words</c> override the default flags.</summary>
    public static async Task<Consultation> AtAsync(string endpoints, string ignored, params string[] words)
    {
        var run = new CtlRun();
        var code = await run.RunAsync([
            .. CtlWords.At(endpoints),
            "doctor",
            "-w=json",
            "--interval=100ms",
            $"--ignore={ignored}",
            .. words,
        ]);
        run.Errors.Should().BeEmpty();
        return new Consultation(code, run.Output);
    }

    /// <summary>
    /// Reruns doctor until it reports exactly these findings, in this order, because a fault takes a while to show.
    /// </summary>
    public static Task<Consultation> UntilAsync(
        string[] names,
        string endpoints,
        string ignored,
        params string[] words
    ) => UntilAsync(names, static _ => true, endpoints, ignored, words);

    /// <summary>
    /// Also waits for a condition, because doctor may have other evidence, or skip a check, while a member stalls.
    /// </summary>
    public static async Task<Consultation> UntilAsync(
        string[] names,
        Func<Consultation, bool> isExpected,
        string endpoints,
        string ignored,
        params string[] words
    )
    {
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        var last = await Until.ResultAsync(
            () => AtAsync(endpoints, ignored, words),
            found => (found.Names.SequenceEqual(names) && isExpected(found)) || limit.IsCancellationRequested,
            Timeout.InfiniteTimeSpan,
            interval: TimeSpan.FromMilliseconds(500)
        );
        var shown = last.Output.Replace('{', '(').Replace('}', ')');
        last.Names.Should().Equal(names, shown);
        isExpected(last).Should().BeTrue(shown);
        return last;
    }

    /// <summary>Reruns doctor until its only finding has this name and a text that matches the pattern.</summary>
    public static Task<Consultation> UntilTextAsync(
        string name,
        string pattern,
        string endpoints,
        string ignored,
        params string[] words
    ) => UntilAsync([name], found => Regex.IsMatch(found.TextOf(name), pattern), endpoints, ignored, words);
}
