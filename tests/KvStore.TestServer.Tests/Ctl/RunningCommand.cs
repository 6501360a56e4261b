using KvStore.Ctl;

namespace KvStore.TestServer.Tests;

/// <summary>A command of kvctl that runs in the test's process, as on a system other than Linux.</summary>
internal sealed class RunningCommand : IDisposable
{
    /// <summary>
    /// The standard input of every command. `txn` reads the empty lines as an empty transaction, and `user passwd` as a
    /// password.
    /// </summary>
    private const string Input = "\n\n\n";

    private readonly CancellationTokenSource _stopping = new();
    private readonly StringWriter _printed = new();
    private readonly TextWriter _writer;

    public RunningCommand(List<string> words)
    {
        _writer = TextWriter.Synchronized(_printed);
        var environment = new CtlEnvironment
        {
            Input = new StringReader(Input),
            Output = _writer,
            Errors = _writer,
            HasTerminal = false,
            Variables = new Dictionary<string, string>(),
            AskPassword = static _ => "",
            HostSystem = OperatingSystem.IsLinux() ? HostSystem.Windows : SystemLimits.Current,
        };
        Ended = Task.Run(() => KvStore.Ctl.Program.RunAsync(words, environment, _stopping.Token));
    }

    public Task<ExitCode> Ended { get; }

    /// <summary>The output and the errors so far.</summary>
    public string Printed
    {
        get
        {
            // A synchronized writer locks itself while it writes.
            lock (_writer)
                return _printed.ToString();
        }
    }

    public Task InterruptAsync() => _stopping.CancelAsync();

    public void Dispose()
    {
        _stopping.Dispose();
        _printed.Dispose();
    }
}
