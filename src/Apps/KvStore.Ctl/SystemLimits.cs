using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// What kvctl cannot do on macOS or Windows, or without RocksDB's library. A member's files are read and written with
/// RocksDB and with calls that only Linux has. A command is refused before it connects to a member or changes a file.
/// </summary>
internal static class SystemLimits
{
    private const string UseLinux = "run it on Linux, or in KvStore's container image";

    public static HostSystem Current =>
        OperatingSystem.IsLinux() ? HostSystem.Linux
        : OperatingSystem.IsWindows() ? HostSystem.Windows
        : HostSystem.MacOS;

    /// <exception cref="CtlException">The command cannot work on this system with these flags.</exception>
    public static void CheckCommand(ParseResult line, HostSystem system)
    {
        if (system == HostSystem.Linux || NeedsOf(line) == Needs.Nothing)
            return;
        var command = (CtlCommand)line.CommandResult.Command;
        // The path begins with the name of the program.
        var name = Usage.PathOf(command).Split(' ', 2)[1];
        throw Refusal(command.NeedsOnlyWith is { } flag ? $"`{name} {flag()}`" : $"`{name}`", system, UseLinux);
    }

    /// <exception cref="CtlException">The command opens a store, and RocksDB's library cannot be loaded.</exception>
    public static void CheckLibrary(ParseResult line)
    {
        if (NeedsOf(line) == Needs.Store && !RocksLibrary.TryLoad(out var failure))
            throw CtlException.Failure(GoText.Of(failure));
    }

    /// <exception cref="CtlException">There is a program to start, and this system has no posix_spawn.</exception>
    public static void CheckProgram(IReadOnlyList<string> program, HostSystem system)
    {
        if (system == HostSystem.Windows && program.Count > 0)
            throw Refusal("starting a program", system, "leave the program out, or run kvctl on Linux or macOS");
    }

    /// <exception cref="CtlException">This system has no resolv.conf, which names the DNS servers.</exception>
    public static void CheckDiscovery(HostSystem system)
    {
        if (system == HostSystem.Windows)
            throw Refusal("`--discovery-srv`", system, "give the addresses with --endpoints");
    }

    /// <summary>
    /// The refusal for a library or call that the system turned out to lack. Null for other failures, and on Linux,
    /// where such a failure is a bug whose stack trace is needed.
    /// </summary>
    public static CtlException? RefusalOf(Exception failure, HostSystem system) =>
        system != HostSystem.Linux
        && failure is DllNotFoundException or EntryPointNotFoundException or PlatformNotSupportedException
            ? Refusal($"this command ({GoText.Of(failure.Message.ReplaceLineEndings(" "))})", system, UseLinux)
            : null;

    private static Needs NeedsOf(ParseResult line)
    {
        var command = (CtlCommand)line.CommandResult.Command;
        return command.NeedsOnlyWith is { } flag && !line.IsGiven(flag()) ? Needs.Nothing : command.Needs;
    }

    private static CtlException Refusal(string what, HostSystem system, string remedy) =>
        new(
            ExitCode.BadFeature,
            $"{what} does not work on {(system == HostSystem.Windows ? "Windows" : "macOS")}; {remedy}"
        );
}

/// <summary>The operating system that kvctl runs on. Other kinds of Unix count as macOS.</summary>
internal enum HostSystem
{
    Linux,
    MacOS,
    Windows,
}
