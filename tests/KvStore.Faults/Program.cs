using System.Globalization;
using KvStore.Faults;

switch (args)
{
    // RealFaultTests starts this in the room, as the first process of a PID namespace: its end ends all others.
    case ["run", var folder, var seed] when Environment.ProcessId == 1:
        // The test holds the standard input open. If it is killed, the run must not go on.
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
