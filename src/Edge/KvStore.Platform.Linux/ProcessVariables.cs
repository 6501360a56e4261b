namespace KvStore.Platform.Linux;

/// <summary>
/// Changes environment variables that .NET itself reads, so that the process behaves like a Go program. Call these
/// first in Main.
/// </summary>
public static class ProcessVariables
{
    /// <summary>
    /// .NET looks for a user's certificates in the home directory, and TLS fails if there is none. A numeric user of a
    /// container often has neither HOME nor an entry in the password file. The folder is then "/", where only root
    /// could add a certificate.
    /// </summary>
    public static void EnsureHome()
    {
        if (OperatingSystem.IsLinux() && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("HOME")))
            Environment.SetEnvironmentVariable(
                "HOME",
                Environment.GetFolderPath(
                    Environment.SpecialFolder.UserProfile,
                    Environment.SpecialFolderOption.DoNotVerify
                )
            );
    }

    /// <summary>Unsets TERM. Otherwise .NET writes an escape sequence for the keypad before the first line.</summary>
    public static void ForgetTerminal() => Environment.SetEnvironmentVariable("TERM", null);
}
