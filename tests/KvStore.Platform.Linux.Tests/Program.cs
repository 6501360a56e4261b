using Xunit.Runner.InProc.SystemConsole;

namespace KvStore.Platform.Linux.Tests;

/// <summary>Runs the tests, or is the child process of <see cref="ProcessEndTests"/>.</summary>
public static class Program
{
    public static Task<int> Main(string[] args) =>
        args switch
        {
            [ProcessEndTests.EndVerb] => Task.FromResult(ProcessEndTests.EndBesideWhatHangs()),
            _ => ConsoleRunner.Run(args),
        };
}
