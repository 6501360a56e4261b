namespace KvStore.Platform.Linux;

/// <summary>
/// Changes environment variables that .NET itself reads, so that the process behaves like a Go program. Call these
/// first in Main.
/// </summary>
public static class ProcessVariables
{
    /// <summary>
    /// Sets HOME if it is missing, because .NET's TLS fails without a home directory to search for certificates. A
    /// container's numeric user often has no entry in the password file either, and then gets "/", where only root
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

    /// <summary>
    /// Makes the system's CAs look empty to this process, for good. Call it before the first use of TLS. Programs that
    /// this process starts still get the original variables.
    /// </summary>
    public static void HideSystemAuthorities()
    {
        if (!OperatingSystem.IsLinux())
            return;
        foreach (var name in (string[])["SSL_CERT_FILE", "SSL_CERT_DIR"])
        {
            // At the first change, .NET copies the environment, and passes that copy to children. Its TLS reads the
            // C library's environment instead.
            Environment.SetEnvironmentVariable(name, Environment.GetEnvironmentVariable(name));
            _ = Libc.SetVariable(name, "/dev/null", overwrite: 1);
        }
    }

    /// <summary>Unsets TERM. Otherwise .NET writes an escape sequence for the keypad before the first line.</summary>
    public static void ForgetTerminal() => Environment.SetEnvironmentVariable("TERM", null);
}
