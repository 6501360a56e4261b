using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>A member or the proxy, as a process that can be started again. It must not end by itself.</summary>
internal sealed class ServerProgram(int machine, string log, IReadOnlyList<string> command) : IDisposable
{
    private ChildProcess? _process;

    public string LogPath => log;

    public int Starts { get; private set; }

    public bool HasEnded => _process is not { HasExited: false };

    public string LastLines => string.Join('\n', File.ReadLines(log).TakeLast(5));

    public void Start()
    {
        _process?.Dispose();
        _process = Shell.Start(machine, log, command);
        Starts++;
    }

    public bool HasEndedWith(string error) =>
        HasEnded && File.ReadLines(log).Last().Contains(error, StringComparison.Ordinal);

    public void MustRun()
    {
        if (HasEnded)
            throw new InvalidOperationException(
                $"a server has ended by itself with {_process?.ExitCode}; {log} ends with:\n{LastLines}"
            );
    }

    public void Freeze() => _process!.Signal(ChildProcess.SignalStop);

    public void Thaw() => _process!.Signal(ChildProcess.SignalContinue);

    public Task KillAsync() => EndAsync(ChildProcess.SignalKill);

    public Task TerminateAsync() => EndAsync(ChildProcess.SignalTerminate);

    public void Dispose() => _process?.Dispose();

    private Task EndAsync(int signal)
    {
        _process!.Signal(signal);
        return _process.WaitForExitAsync(Timeouts.Longest);
    }
}
