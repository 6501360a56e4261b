using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Ctl;

/// <summary>
/// Stops the program after a signal, or when the reader of its output is gone. Commands first release what they hold,
/// such as a lock.
/// </summary>
internal sealed class Interruption : IDisposable
{
    private const int SignalExitCodeBase = 128; // a shell adds it to the number of the signal that ended a program
    private const int HangUp = 1;
    private const int Interrupt = 2;
    private const int BrokenPipe = 13;
    private const int Terminate = 15;

    /// <summary>
    /// How long to wait for a signal's handler, for which .NET starts a thread. If Ctrl+C also killed the output's
    /// reader, the broken pipe may be noticed first.
    /// </summary>
    private static readonly TimeSpan _handlerDelayMax = TimeSpan.FromMilliseconds(200);

    /// <summary>A SIGTERM that follows the first one this soon is taken for the same request.</summary>
    private static readonly TimeSpan _echoDelayMax = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _terminating = new();
    private readonly List<PosixSignalRegistration> _registrations = [];
    private volatile int _signal;
    private volatile bool _isReaderGone;
    private int _interrupts;
    private long _firstTerminateAt;

    public CancellationToken Stopping => _stopping.Token;

    /// <summary>
    /// Cancelled by SIGTERM or SIGHUP. Unlike an interrupt from the terminal, these usually reach only this process and
    /// not its children.
    /// </summary>
    public CancellationToken Terminating => _terminating.Token;

    /// <summary>
    /// Starts to handle signals. Call it before any other registration, because .NET never handles a signal that was
    /// ignored at the first registration.
    /// </summary>
    /// <param name="holdsLock">
    /// True if the command holds a lock until a signal. As in etcdctl, it then handles SIGINT even in a script's
    /// background, where the shell makes programs ignore it. It also handles SIGHUP, unless `nohup` started it.
    /// </param>
    public void Listen(bool holdsLock)
    {
        if (!OperatingSystem.IsWindows())
        {
            SystemCalls.StopIgnoring(Terminate);
            if (holdsLock)
                SystemCalls.StopIgnoring(Interrupt);
            // Cancel .NET's default handling of SIGCONT, which would reset the terminal to the settings that it had at
            // the start of this program.
            _registrations.Add(
                PosixSignalRegistration.Create(PosixSignal.SIGCONT, static context => context.Cancel = true)
            );
        }

        // While a lock is held, only a second SIGINT ends the program at once. A SIGINT after a different signal does
        // not count as the second, because handlers run on different threads, in any order.
        Handle(PosixSignal.SIGINT, Interrupt, () => !holdsLock || Interlocked.Increment(ref _interrupts) > 1);
        // `timeout` and a closing terminal send their signal twice, which must not leave a lock or files behind.
        Handle(PosixSignal.SIGTERM, Terminate, () => SinceFirstTerminate() > _echoDelayMax && !holdsLock);
        if (holdsLock)
            Handle(PosixSignal.SIGHUP, HangUp, static () => false);
    }

    /// <summary>Stops the program because its output or error pipe is closed, as SIGPIPE does with etcdctl.</summary>
    public void OnReaderGone()
    {
        _isReaderGone = true;
        _ = _stopping.CancelAsync();
    }

    /// <summary>
    /// Ends the program by the signal that stopped it, as etcdctl does. An exit code of 128 and the signal's number is
    /// not the same: the shell would assume that the program handled the signal, and a loop would continue after an
    /// interrupt.
    /// </summary>
    /// <returns>
    /// The exit code, if no signal stopped the program, or if signals cannot end it, such as the first process of a
    /// container.
    /// </returns>
    public int End(ExitCode code)
    {
        var signal = SignalBehind(code);
        if (signal == 0)
            return (int)code;
        if (!OperatingSystem.IsWindows())
            SystemCalls.EndBy(signal);
        return SignalExitCodeBase + signal;
    }

    public void Dispose()
    {
        foreach (var registration in _registrations)
            registration.Dispose();
        _stopping.Dispose();
        _terminating.Dispose();
    }

    /// <summary>
    /// The signal by which the program should end, or 0. SIGINT wins over SIGPIPE: Ctrl+C interrupts both programs of a
    /// pipeline, and the shell checks how the first program ended.
    /// </summary>
    private int SignalBehind(ExitCode code)
    {
        if (_isReaderGone && code == ExitCode.Interrupted)
            SpinWait.SpinUntil(() => _signal != 0, _handlerDelayMax);
        if (_signal == HangUp || (code == ExitCode.Interrupted && _signal != 0))
            return _signal;
        return _isReaderGone ? BrokenPipe : 0;
    }

    private TimeSpan SinceFirstTerminate()
    {
        Interlocked.CompareExchange(ref _firstTerminateAt, Stopwatch.GetTimestamp(), 0);
        return Stopwatch.GetElapsedTime(Interlocked.Read(ref _firstTerminateAt));
    }

    private void Handle(PosixSignal signal, int number, Func<bool> secondEndsAtOnce) =>
        _registrations.Add(PosixSignalRegistration.Create(signal, context =>
            {
                var endsIfRepeated = secondEndsAtOnce();
                context.Cancel = Interlocked.CompareExchange(ref _signal, number, 0) == 0 || !endsIfRepeated;
                _ = _stopping.CancelAsync();
                if (number != Interrupt)
                    _ = _terminating.CancelAsync();
            }));
}
