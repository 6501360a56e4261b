using System.Runtime.InteropServices;

namespace KvStore.Ctl;

/// <summary>
/// Functions of the C library for standard input and output and for signals. .NET's own streams write an escape
/// sequence to a terminal, do not report that the reader is gone, and fail if a descriptor is closed. Uses DllImport,
/// because LibraryImport generates unsafe code, which this project does not allow.
/// </summary>
internal static class SystemCalls
{
    public const int ErrorInterrupted = 4;
    public const int ErrorTryAgain = 11;
    public const int ErrorBrokenPipe = 32;

    private const nint DefaultAction = 0; // SIG_DFL
    private const nint Ignored = 1; // SIG_IGN

    /// <summary>Large enough for struct sigaction of any C library. Its first word is the handler.</summary>
    private const int SignalActionWords = 64;

    private const int GetDescriptorFlags = 1;
    private const int CloseOnExec = 1;

    private const short CanRead = 1;
    private const short CanWrite = 4;
    private const short Broken = 8 | 16; // POLLERR, POLLHUP, which poll always reports

    [DllImport("libc", EntryPoint = "read", SetLastError = true)]
    public static extern nint Read(int descriptor, ref byte buffer, nint length);

    [DllImport("libc", EntryPoint = "write", SetLastError = true)]
    public static extern nint Write(int descriptor, ref byte bytes, nint length);

    [DllImport("libc", EntryPoint = "tcgetattr")]
    public static extern int GetTerminal(int descriptor, ref byte settings);

    [DllImport("libc", EntryPoint = "tcsetattr")]
    public static extern int SetTerminal(int descriptor, int when, ref byte settings);

    public static bool IsTerminal(int descriptor) => IsATty(descriptor) == 1;

    /// <summary>The terminal's columns and rows, or zeros if the size is not known.</summary>
    public static (int Width, int Height) TerminalSize(int descriptor)
    {
        const nuint getWindowSize = 0x5413; // TIOCGWINSZ
        var size = new ushort[4];
        _ = ControlDevice(descriptor, getWindowSize, ref size[0]);
        return (size[1], size[0]);
    }

    /// <summary>
    /// Whether the caller gave this descriptor to the program. If not, the runtime may use its number for a file of its
    /// own, which must not be written to. The runtime's files have the close-on-exec flag; a descriptor from the caller
    /// cannot have it.
    /// </summary>
    public static bool IsGiven(int descriptor) =>
        Control(descriptor, GetDescriptorFlags) is >= 0 and var flags && (flags & CloseOnExec) == 0;

    /// <summary>
    /// Waits until a descriptor can be read or written. This is needed because another process that shares the
    /// descriptor may have made it non-blocking.
    /// </summary>
    public static void WaitUntilReady(int descriptor, bool forReading)
    {
        var asked = new Polled { Descriptor = descriptor, Events = forReading ? CanRead : CanWrite };
        _ = Poll(ref asked, 1, -1);
    }

    /// <summary>Whether a read would return without waiting.</summary>
    public static bool IsReadable(int descriptor)
    {
        var asked = new Polled { Descriptor = descriptor, Events = CanRead };
        return Poll(ref asked, 1, 0) > 0;
    }

    public static void WaitUntilReaderGone(int descriptor)
    {
        var asked = new Polled { Descriptor = descriptor };
        while ((asked.Found & Broken) == 0)
            _ = Poll(ref asked, 1, -1);
    }

    /// <summary>
    /// Ends the program by a signal, without a handler. Returns only if the signal cannot end the program.
    /// </summary>
    public static void EndBy(int signal)
    {
        _ = SetHandler(signal, DefaultAction);
        _ = Raise(signal);
    }

    /// <summary>Gives a signal its default action if the caller made this program ignore it.</summary>
    public static void StopIgnoring(int signal)
    {
        var action = new nint[SignalActionWords];
        if (SignalAction(signal, 0, ref action[0]) == 0 && action[0] == Ignored)
            _ = SetHandler(signal, DefaultAction);
    }

    [DllImport("libc", EntryPoint = "sigaction")]
    private static extern int SignalAction(int signal, nint next, ref nint current);

    [DllImport("libc", EntryPoint = "signal")]
    private static extern nint SetHandler(int signal, nint handler);

    [DllImport("libc", EntryPoint = "raise")]
    private static extern int Raise(int signal);

    [DllImport("libc", EntryPoint = "isatty")]
    private static extern int IsATty(int descriptor);

    [DllImport("libc", EntryPoint = "ioctl")]
    private static extern int ControlDevice(int descriptor, nuint request, ref ushort result);

    [DllImport("libc", EntryPoint = "fcntl")]
    private static extern int Control(int descriptor, int command);

    [DllImport("libc", EntryPoint = "poll")]
    private static extern int Poll(ref Polled asked, nint count, int timeoutMillis);

    /// <summary>struct pollfd.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Polled
    {
        public int Descriptor;
        public short Events;
        public short Found;
    }
}
