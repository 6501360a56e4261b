using System.Globalization;
using KvStore.Faults;

switch (args)
{
    // RealFaultTests starts the run as the first process of a PID namespace, so its exit kills all its children.
    case ["run", var folder, var seed] when Environment.ProcessId == 1:
        // The test holds standard input open. End the run if the test is killed.
        new Thread(static () =>
        {
            Console.In.ReadToEnd();
            Environment.Exit(1);
        })
        {
            IsBackground = true,
        }.Start();
        await using (
            var run = new FaultRun(RunOptions.FromVariables(folder, ulong.Parse(seed, CultureInfo.InvariantCulture)))
        )
            return await run.RunAsync() ? 0 : 1;
    case ["check", var history]:
        var judgment = HistoryChecker.Judge(HistoryFile.Read(history), isComplete: false);
        Console.WriteLine(judgment.Contradiction is null ? "no contradiction" : judgment.Describe());
        return judgment.Contradiction is null ? 0 : 1;
    case ["show", var history]:
        foreach (var entry in HistoryFile.Read(history))
            Console.WriteLine(EntryText.Of(entry));
        return 0;
    default:
        await Console.Error.WriteLineAsync(
            "usage: kvstore-faults check|show HISTORY_FILE; `./build.sh soak faults` starts a run"
        );
        return 2;
}
