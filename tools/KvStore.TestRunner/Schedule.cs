namespace KvStore.TestRunner;

/// <summary>Runs projects side by side, and after them, one by one, the tests that need a quiet machine.</summary>
internal sealed class Schedule(IReadOnlyList<TestProject> projects, Selection selection, TextWriter output)
{
    /// <summary>
    /// Most projects run some tests at once, and wait for processes and clocks a part of their time: two more than
    /// cores keep these busy.
    /// </summary>
    private static readonly int ProjectsAtOnceMax = Environment.ProcessorCount + 2;

    public async Task<IReadOnlyList<ProjectRun>> RunAsync(CancellationToken stop)
    {
        var runs = new List<ProjectRun>();
        var sideBySide = new ParallelOptions { MaxDegreeOfParallelism = ProjectsAtOnceMax };
        await Parallel.ForEachAsync(projects, sideBySide, async (project, _) =>
            await AddAsync(project, isQuiet: false)
        );
        // Quiet tests are in the other tiers (TierTests), and each program that is asked for them costs half a second.
        foreach (var project in selection == Selection.Test ? [] : projects)
            await AddAsync(project, isQuiet: true);
        return runs;

        void Tell(string text)
        {
            lock (output)
                output.WriteLine(text);
        }

        async Task AddAsync(TestProject project, bool isQuiet)
        {
            var run = new ProjectRun(project, selection, isQuiet, Tell);
            await run.RunAsync(stop);
            if (run.Passed + run.Failed + run.Skipped == 0)
                return;
            lock (runs)
                runs.Add(run);
            Tell(string.Join('\n', run.Failures.Prepend(run.Summary)));
        }
    }
}
