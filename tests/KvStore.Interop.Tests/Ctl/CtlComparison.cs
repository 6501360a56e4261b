using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// One script by etcdctl and by kvctl, at etcd and at this server: all must end with the same codes and print the same
/// bytes, on both outputs. The output of etcdctl against etcd is recorded (<see cref="RecordedAnswers"/>); the other
/// three pairs run, or two where kvctl at etcd would show nothing new.
/// </summary>
internal static class CtlComparison
{
    /// <param name="name">Of the script.</param>
    /// <param name="known">Where another answer is wanted than that of 3.5.</param>
    /// <param name="runAsync">Runs a script with a tool against a server, in a folder of its own.</param>
    /// <param name="isAlsoAtEtcd">Whether kvctl is run at etcd, too.</param>
    /// <param name="etcdctlStart">Which lines etcdctl runs at this server.</param>
    /// <returns>The output of kvctl against this server.</returns>
    public static async Task<IReadOnlyList<ScriptStep>> RunAsync(
        string name,
        IReadOnlyList<KnownDifference> known,
        RunScript runAsync,
        bool isAlsoAtEtcd = true,
        ToolStart etcdctlStart = ToolStart.WhereNew
    )
    {
        var script = ScriptLine.ReadAll(name + ".txt");
        // Lines that need no server do not have to run against both servers.
        var served = script.Where(line => !line.NeedsNoServer).ToList();
        using var folder = new TestFolder();
        var recorded = RecordedAnswers.OfAsync("Ctl/testdata/" + name, () =>
            RunAsync(script, Checkout.Etcdctl, ToolStart.Always, Checkout.Etcd, "1")
        );
        var runs = await Task.WhenAll(
                recorded,
                RunAsync(served, Checkout.Etcdctl, etcdctlStart, Checkout.Server, "2"),
                RunAsync(isAlsoAtEtcd ? served : script, Checkout.Ctl, ToolStart.WhereNeeded, Checkout.Server, "3"),
                isAlsoAtEtcd ? RunAsync(script, Checkout.Ctl, ToolStart.WhereNeeded, Checkout.Etcd, "4") : recorded
            )
            .ConfigureAwait(false);
        var ofServed = runs[0].Where(step => !step.NeedsNoServer).ToList();
        var differences = ScriptStep
            .Differences(ofServed, runs[1], known, "etcdctl at this server", isOurServer: true)
            .Concat(
                ScriptStep.Differences(
                    isAlsoAtEtcd ? ofServed : runs[0],
                    runs[2],
                    known,
                    "kvctl at this server",
                    isOurServer: true
                )
            )
            .Concat(
                isAlsoAtEtcd ? ScriptStep.Differences(runs[0], runs[3], known, "kvctl at etcd", isOurServer: false) : []
            )
            .ToList();
        differences.Count.Should().Be(0, string.Join("\n\n", differences));
        return runs[2];

        Task<IReadOnlyList<ScriptStep>> RunAsync(
            IReadOnlyList<ScriptLine> lines,
            string tool,
            ToolStart started,
            string server,
            string run
        )
        {
            var own = Directory.CreateDirectory(folder.Combine(run)).FullName;
            // Named as the other one: names that it prints are compared, too.
            var program = Path.Combine(own, "etcdctl");
            File.CreateSymbolicLink(program, tool);
            return runAsync(lines, new ScriptTool(program, started, isKvctl: tool == Checkout.Ctl), server, own);
        }
    }

    /// <summary>Holds the commands and flags that were done, and not refused, against the file of them.</summary>
    public static void Hold(IReadOnlyList<ScriptStep> steps, string file, string test)
    {
        var tried = new Witness();
        foreach (
            var what in steps.Where(step => step.IsDone).SelectMany(step => TriedCommands.Of(step.Title.Split(' ')))
        )
            tried.Saw(what);
        tried.Hold("tests/KvStore.Interop.Tests/Ctl/testdata/" + file, test);
    }

    public delegate Task<IReadOnlyList<ScriptStep>> RunScript(
        IReadOnlyList<ScriptLine> script,
        ScriptTool tool,
        string server,
        string folder
    );
}
