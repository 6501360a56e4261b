using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Runs kvctl in the test's process, with an environment and a clock that the test controls.</summary>
internal sealed class CtlRun
{
    private readonly StringWriter _errors = new();
    private readonly TextWriter _synchronizedErrors;

    public CtlRun() => _synchronizedErrors = TextWriter.Synchronized(_errors);

    public Dictionary<string, string> Variables { get; } = new(StringComparer.Ordinal);

    public NameServer? Names { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public HostSystem HostSystem { get; init; } = SystemLimits.Current;

    /// <summary>Stands for a signal.</summary>
    public CancellationToken Stopping { get; init; }

    public bool HasTerminal { get; init; }

    public SortSpace SortSpace { get; init; } = new();

    public TextReader Input { get; init; } = TextReader.Null;

    public Stream InputBytes { get; init; } = Stream.Null;

    /// <summary>
    /// Receives standard output. A test can supply a writer that runs an action when kvctl prints a line.
    /// </summary>
    public StringWriter OutputWriter { get; init; } = new();

    public string Output => OutputWriter.ToString();

    public string Errors
    {
        get
        {
            // TextWriter.Synchronized locks the writer object during each write, so this lock keeps writes out while
            // the text is read.
            lock (_synchronizedErrors)
                return _errors.ToString();
        }
    }

    public CtlEnvironment Environment =>
        new()
        {
            Input = Input,
            InputBytes = InputBytes,
            TryStopWaitingForInput = static () => true,
            Output = OutputWriter,
            Errors = _synchronizedErrors,
            HasTerminal = HasTerminal,
            Variables = Variables,
            AskPassword = _ => "",
            Names = () =>
                Names is null
                    ? throw new InvalidOperationException("nothing was to be looked up")
                    : new DnsServiceLookup([Names.Endpoint]),
            Time = Time,
            SortSpace = SortSpace,
            HostSystem = HostSystem,
        };

    public async Task<int> RunAsync(params string[] words) =>
        (int)await Ctl.Program.RunAsync([.. words], Environment, Stopping);

    /// <summary>Runs a command against a live member, with timeouts that are long enough for a busy machine.</summary>
    public Task<int> RunAtAsync(string endpoint, params string[] words) =>
        RunAsync([.. CtlWords.At(endpoint), .. words]);

    /// <summary>Parses a command without running it, for tests of a command's individual steps.</summary>
    public Invocation Parse(params string[] words) =>
        new()
        {
            Line = CommandLine.Parse(CommandTree.Root, words),
            Environment = Environment,
            Stopping = Stopping,
        };
}
