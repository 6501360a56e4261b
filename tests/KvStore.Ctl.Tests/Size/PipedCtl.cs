using System.Diagnostics;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// A running kvctl whose output may have gigabytes, so that a test reads it as a stream. Its arguments pass through a
/// shell, and may redirect the output.
/// </summary>
internal sealed class PipedCtl : IDisposable
{
    private const int ExitCodeOfTerminate = 128 + ChildProcess.SignalTerminate;

    /// <summary>A command that takes longer than this counts as hanging.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(30);

    private readonly Process _process;
    private readonly Task<string> _errors;

    public PipedCtl(string folder, string endpoints, string words)
    {
        var start = new ProcessStartInfo("sh", ["-c", $"exec \"$0\" {words}", Checkout.Ctl])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = folder,
            Environment = { ["KVCTL_ENDPOINTS"] = endpoints, ["TMPDIR"] = folder },
        };
        _process = Process.Start(start)!;
        _errors = _process.StandardError.ReadToEndAsync();
    }

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>Passes the output to `read`, on a thread of its own. A failure also shows kvctl's errors.</summary>
    public async Task ReadAsync(Action<Stream> read)
    {
        var output = new BufferedStream(_process.StandardOutput.BaseStream, 1 << 16);
        try
        {
            await Task
                .Factory.StartNew(
                    () => read(output),
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                )
                .WaitAsync(_timeout);
        }
        catch (Exception failed)
        {
            _process.Kill();
            Assert.Fail($"{failed.Message} {await _errors}");
        }
    }

    public Task SucceedAsync() => ExitAsync(0);

    /// <summary>Stops a command that runs until it gets a signal.</summary>
    public Task TerminateAsync()
    {
        if (!HasExited)
            ChildProcess.Signal(Id, ChildProcess.SignalTerminate);
        return ExitAsync(ExitCodeOfTerminate);
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    private async Task ExitAsync(int code)
    {
        await _process.WaitForExitAsync().WaitAsync(_timeout);
        if (_process.ExitCode != code)
            Assert.Fail($"kvctl ended with {_process.ExitCode}: {await _errors}");
    }
}
