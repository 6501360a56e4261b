namespace KvStore.Interop.Tests;

/// <summary>
/// Which lines of a script start the tool as a process. The other lines call kvctl in the test's process, which saves
/// hundreds of starts and JIT compilations, and skips only kvctl's Main.
/// </summary>
internal enum ToolStart
{
    Always,

    /// <summary>
    /// Starts the tool as a process for script lines that need one, and for lines that use a command or flag for the
    /// first time (in their first output format only). Other lines send no new kind of request to the server.
    /// </summary>
    WhereNew,

    /// <summary>
    /// Only lines that involve signals, terminals, variables, files, other programs, or the choice of certificates.
    /// </summary>
    WhereNeeded,
}
