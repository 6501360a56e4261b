using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Runs one script with etcdctl and kvctl, against etcd and KvStore. All four pairs must give the same exit codes,
/// standard output and standard error. The output of etcdctl against etcd is recorded (<see cref="RecordedAnswers"/>).
/// A test may skip kvctl against etcd if that pair would show nothing new.
/// </summary>
internal static class CtlComparison
{
    /// <param name="name">The name of the script's file, without ".txt".</param>
    /// <param name="known">The intended differences from the output of etcd 3.5.</param>
    /// <param name="runAsync">Runs a script with a tool against a server, in a folder of its own.</param>
    /// <param name="isAlsoAtEtcd">Whether kvctl also runs against etcd.</param>
    /// <param name="etcdctlStart">Which lines etcdctl runs against KvStore.</param>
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
            // Both tools run under the name etcdctl, because the compared output contains the program's name.
            var program = Path.Combine(own, "etcdctl");
            File.CreateSymbolicLink(program, tool);
            return runAsync(lines, new ScriptTool(program, started, isKvctl: tool == Checkout.Ctl), server, own);
        }
    }

    /// <summary>
    /// Checks that each command and flag that the given file in testdata lists was used by a successful step of the
    /// script. The manual's compatibility page relies on those files.
    /// </summary>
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
