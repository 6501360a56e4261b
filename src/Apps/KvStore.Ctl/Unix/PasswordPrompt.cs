using System.Runtime.InteropServices;
using System.Text;

namespace KvStore.Ctl;

/// <summary>Asks for a password. The terminal does not show what the user types.</summary>
internal static class PasswordPrompt
{
    private const int Input = 0;
    private const int Now = 0;
    private const uint Echo = 8;

    /// <summary>Large enough for struct termios on any Linux. Its fourth number is c_lflag.</summary>
    private const int SettingsBytes = 256;
    private const int LocalFlagsAt = 12;

    /// <summary>Returns the password, one char per byte.</summary>
    public static string Ask(string prompt, TextWriter errors, TextReader input)
    {
        errors.Write(prompt);
        errors.Flush();
        if (!OperatingSystem.IsLinux() && !Console.IsInputRedirected)
            return ByKeys(errors);
        var settings = new byte[SettingsBytes];
        if (!OperatingSystem.IsLinux() || SystemCalls.GetTerminal(Input, ref settings[0]) != 0)
            return Line(input);
        var silent = settings.ToArray();
        var flags = silent.AsSpan(LocalFlagsAt, sizeof(uint));
        BitConverter.TryWriteBytes(flags, BitConverter.ToUInt32(flags) & ~Echo);
        // These signals end the program without running the finally block.
        using var quit = PosixSignalRegistration.Create(PosixSignal.SIGQUIT, _ => Use(settings));
        using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, _ => Use(settings));
        Use(silent);
        try
        {
            return Line(input);
        }
        finally
        {
            // Restore echo, also after a signal. Otherwise the shell would not show what the user types.
            Use(settings);
            errors.Write("\n");
            errors.Flush();
        }
    }

    /// <summary>
    /// Reads the password key by key, for macOS and Windows, whose terminal settings have another form.
    /// </summary>
    private static string ByKeys(TextWriter errors)
    {
        var typed = new StringBuilder();
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            if (key.Key == ConsoleKey.Backspace)
                typed.Length = Math.Max(0, typed.Length - 1);
            else if (key.KeyChar != '\0')
                typed.Append(key.KeyChar);
        }

        errors.Write("\n");
        errors.Flush();
        return GoText.Of(typed.ToString());
    }

    private static void Use(byte[] settings) => _ = SystemCalls.SetTerminal(Input, Now, ref settings[0]);

    private static string Line(TextReader input)
    {
        GoLines.TryRead(input, out var line);
        return line.TrimEnd('\r');
    }
}
