using System.Runtime.InteropServices;
using System.Threading.Channels;

namespace KvStore.Ctl;

/// <summary>
/// Uses the whole terminal and reads single keys. Disposing it restores the terminal's content and settings.
/// </summary>
internal sealed class FullScreen : IDisposable
{
    /// <summary>The alternate screen, no cursor, and no wrapping of lines that have wide characters.</summary>
    private const string Enter = "\e[?1049h\e[?25l\e[?7l";
    private const string Leave = "\e[?7h\e[?25h\e[?1049l";

    // The layout of Linux's struct termios: a buffer size that holds it, the offset of c_lflag, the flags ICANON and
    // ECHO, and the offsets of c_cc[VMIN] and c_cc[VSUSP].
    private const int SettingsBytes = 256;
    private const int LocalFlagsAt = 12;
    private const uint LinesAndEcho = 2 | 8;
    private const int ReadBytesMinAt = 17 + 6;
    private const int SuspendKeyAt = 17 + 10;

    private readonly Channel<char> _keys = Channel.CreateBounded<char>(64);
    private readonly List<PosixSignalRegistration> _signals = [];
    private readonly Lock _lock = new();
    private readonly TextWriter _output;
    private readonly byte[]? _settings;
    private bool _isRestored;

    public FullScreen(CtlEnvironment environment)
    {
        _output = environment.Output;
        if (!OperatingSystem.IsWindows())
        {
            _signals.Add(PosixSignalRegistration.Create(PosixSignal.SIGWINCH, _ => _keys.Writer.TryWrite('\f')));
            // These signals end the program without running Dispose.
            _signals.Add(PosixSignalRegistration.Create(PosixSignal.SIGQUIT, _ => Restore()));
            _signals.Add(PosixSignalRegistration.Create(PosixSignal.SIGHUP, _ => Restore()));
            // SIGTERM and SIGINT also skip Dispose if they come twice, as from `timeout`.
            _signals.Add(PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => Restore()));
            _signals.Add(PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => Restore()));
        }

        lock (_lock)
        {
            if (_isRestored)
                return;
            _settings = OperatingSystem.IsLinux() ? UseSingleKeys() : null;
            _output.Write(Enter);
        }

        if (OperatingSystem.IsLinux() ? _settings is not null : !Console.IsInputRedirected)
            new Thread(() => ReadKeys(environment.Input)) { IsBackground = true }.Start();
    }

    /// <summary>The terminal's size, or 80 by 24 if unknown.</summary>
    public static (int Width, int Height) Size
    {
        get
        {
            var size = OperatingSystem.IsLinux()
                ? SystemCalls.TerminalSize(OutputDescriptor.Output)
                : (Console.WindowWidth, Console.WindowHeight);
            return size is (> 0, > 0) ? size : (80, 24);
        }
    }

    public static bool IsPossible(CtlEnvironment environment) =>
        environment.PrintsToTerminal && Environment.GetEnvironmentVariable("TERM") != "dumb";

    /// <summary>Waits for a keystroke. A resize arrives as Ctrl+L, the usual key to redraw.</summary>
    public Task<char> NextKeyAsync(CancellationToken cancellationToken) =>
        _keys.Reader.ReadAsync(cancellationToken).AsTask();

    public void Draw(IReadOnlyList<string> lines)
    {
        // Erase each line before writing it: erasing after a full-width line would remove its last character.
        var text = GoText.Of(
            $"\e[H{string.Concat(lines.SkipLast(1).Select(static line => $"\e[K{line}\r\n"))}\e[J{lines[^1]}"
        );
        lock (_lock)
        {
            if (_isRestored)
                return;
            _output.Write(text);
            _output.Flush();
        }
    }

    public void Dispose()
    {
        Restore();
        foreach (var signal in _signals)
            signal.Dispose();
    }

    /// <summary>
    /// Turns off line buffering and echo. Returns the old settings; null if standard input is not a terminal.
    /// </summary>
    private static byte[]? UseSingleKeys()
    {
        var old = new byte[SettingsBytes];
        if (SystemCalls.GetTerminal(descriptor: 0, ref old[0]) != 0)
            return null;
        var settings = old.ToArray();
        BitConverter.TryWriteBytes(
            settings.AsSpan(LocalFlagsAt),
            BitConverter.ToUInt32(old, LocalFlagsAt) & ~LinesAndEcho
        );
        settings[ReadBytesMinAt] = 1;
        // Ctrl+Z is off, because it would leave the shell on this screen.
        settings[SuspendKeyAt] = 0;
        _ = SystemCalls.SetTerminal(descriptor: 0, when: 0, ref settings[0]);
        return old;
    }

    private void ReadKeys(TextReader input)
    {
        try
        {
            // Skip escape sequences: function keys and the keypad send "\e[" or "\eO", perhaps numbers, and a letter.
            // F2 ends with Q, which must not quit.
            var previous = 0;
            var isInSequence = false;
            while (
                (OperatingSystem.IsLinux() ? input.Read() : Console.ReadKey(intercept: true).KeyChar)
                    is >= 0
                        and var key
            )
            {
                if (isInSequence)
                    isInSequence = key is >= ' ' and < '@';
                else if (previous == '\e' && key is '[' or 'O')
                    isInSequence = true;
                else
                    _keys.Writer.TryWrite((char)key);
                previous = key;
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException or IOException)
        {
            // The program is ending, or the terminal is gone.
        }
    }

    private void Restore()
    {
        lock (_lock)
        {
            if (_isRestored)
                return;
            _isRestored = true;
            if (_settings is not null)
                _ = SystemCalls.SetTerminal(descriptor: 0, when: 0, ref _settings[0]);
            try
            {
                _output.Write(Leave);
                _output.Flush();
            }
            catch (IOException)
            {
                // The terminal is gone.
            }
        }
    }
}
