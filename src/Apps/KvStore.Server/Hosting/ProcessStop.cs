using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Turns signals into an orderly stop of a member or proxy. Because a file may hang at any step, it ends the process at
/// a deadline. That is as safe as a crash: all acknowledged writes are in the log. It does not need the thread pool.
/// </summary>
internal sealed class ProcessStop : IDisposable
{
    private const int ExitFailure = 1;

    /// <summary>
    /// Enough to transfer the leadership and finish snapshots. With <see cref="_lastLineTime"/> and the time for the
    /// <see cref="RunRecord"/>, it stays below the 10 s that the manual promises and Docker waits by default.
    /// </summary>
    private static readonly TimeSpan _stopTimeMax = TimeSpan.FromSeconds(9);

    private static readonly TimeSpan _lastLineTime = TimeSpan.FromMilliseconds(400);

    /// <summary>How long a process that has stopped waits for the rest of its log to be written.</summary>
    private static readonly TimeSpan _logTimeMax = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _asked = new();
    private readonly PosixSignalRegistration[] _signals;
    private readonly Lock _lock = new();
    private volatile ProcessLog? _logger;
    private PosixSignal? _first;
    private int _isDeadlineStarted;
    private int _isClosing;

    /// <summary>
    /// Create this before reading any file, because a container's first process ignores unhandled signals.
    /// </summary>
    public ProcessStop() =>
        // SIGQUIT too, because the web server's own handler would ignore it.
        _signals = [
            .. new[] { PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGQUIT }.Select(signal =>
                PosixSignalRegistration.Create(signal, OnSignal)
            ),
        ];

    /// <summary>Cancelled by the first signal.</summary>
    public CancellationToken Asked => _asked.Token;

    /// <summary>
    /// Creates the log. Before this call, a signal ends the process at once, because nothing needs cleaning up.
    /// </summary>
    public ILogger OpenLog(ServerOptions options)
    {
        _logger = LogSetup.Create(options);
        MemberProcess.CatchAllFaults(options, _logger);
        return _logger;
    }

    /// <summary>Ends the process if it has not stopped in time. A signal also starts this deadline.</summary>
    public void StartDeadline()
    {
        if (Interlocked.Exchange(ref _isDeadlineStarted, 1) != 0)
            return;
        try
        {
            new Thread(EndAtDeadline) { Name = "stop limit", IsBackground = true }.Start();
        }
        catch (OutOfMemoryException)
        {
            // The system allows no further thread.
            ProcessEnd.KillAfter(_stopTimeMax);
        }
    }

    /// <summary>
    /// Flushes the log, and returns the exit code. If the log hangs, ends the process with that code.
    /// </summary>
    public int Finish(int code)
    {
        if (!ProcessEnd.TryWithin(_logTimeMax, CloseLog))
            ProcessEnd.Now(code);
        return code;
    }

    public void Dispose()
    {
        // Do not dispose _asked: a signal handler may still use it, and it holds no handle.
        foreach (var signal in _signals)
            signal.Dispose();
    }

    private void OnSignal(PosixSignalContext context)
    {
        // The default action would end the process before the leadership is transferred.
        context.Cancel = true;
        var (name, number) = context.Signal switch
        {
            PosixSignal.SIGINT => ("interrupt", 2),
            PosixSignal.SIGQUIT => ("quit", 3),
            _ => ("terminated", 15),
        };
        if (_logger is not { } logger)
        {
            // The exit code that shells report for a process killed by a signal.
            ProcessEnd.Now(128 + number);
            return;
        }

        PosixSignal? before;
        lock (_lock)
        {
            before = _first;
            _first ??= context.Signal;
        }
        // The second signal of the same kind ends the process at once. A different one does not: a terminal and a
        // script may both send one.
        if (before == context.Signal)
            End("a second signal ended the stop");
        if (before is not null)
            return;
        StartDeadline();
        logger.Info("received signal; shutting down", ("signal", name));
        _asked.Cancel();
    }

    private void EndAtDeadline()
    {
        Thread.Sleep(_stopTimeMax);
        _logger?.FatalEvent(
            "could not stop in time, so the process ends now; check whether a disk or a mount hangs",
            ("waited", _stopTimeMax)
        );
        End("could not stop in time");
    }

    [DoesNotReturn]
    private void End(string reason)
    {
        RunRecord.OfProcess.EndAsFailed(reason);
        ProcessEnd.Now(ExitFailure, CloseLog, _lastLineTime);
    }

    /// <summary>Closes the log only once, even if the deadline or a signal comes meanwhile.</summary>
    private void CloseLog()
    {
        if (Interlocked.Exchange(ref _isClosing, 1) == 0)
            _logger?.Dispose();
    }
}
