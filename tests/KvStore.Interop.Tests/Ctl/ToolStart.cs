namespace KvStore.Interop.Tests;

/// <summary>
/// Which lines of a script start the tool as a process. kvctl can be called in the test's own process, too, where it
/// need not be started and compiled hundreds of times; only what its Main does is not shown there.
/// </summary>
internal enum ToolStart
{
    Always,

    /// <summary>
    /// Each line with a command or a flag that none before had, in its first format, and what a process must be. The
    /// others ask a server nothing that it was not asked in the same way.
    /// </summary>
    WhereNew,

    /// <summary>
    /// Only lines that involve signals, terminals, variables, files, other programs, or the choice of certificates.
    /// </summary>
    WhereNeeded,
}
