using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Load.Tests;

/// <summary>
/// Delays the syncs of running processes with strace. <see cref="HangingDisk"/> cannot do that for etcd, because Go
/// makes its system calls without libc.
/// </summary>
internal static class SlowSyncs
{
    /// <summary>
    /// Starts delaying the processes' disk syncs. Disposing the result ends all delays, including those in progress.
    /// </summary>
    /// <remarks>strace counts the syncs of each thread, and delays the first and then every nth.</remarks>
    public static async Task<IDisposable> StartAsync(IReadOnlyList<int> processes, TimeSpan delay, int everyNth)
    {
        string[] words =
        [
            "--follow-forks",
            "--output=/dev/null",
            "--trace=fsync,fdatasync",
            Invariant($"--inject=fsync,fdatasync:delay_enter={delay.TotalMicroseconds:0}:when=1+{everyNth}"),
            .. processes.Select(static process => Invariant($"--attach={process}")),
        ];
        var strace = ChildProcess.Start("strace", words);
        bool IsAttached(int process) =>
            strace.Errors.Contains(Invariant($"Process {process} attached"), StringComparison.Ordinal);
        try
        {
            await Until.TrueAsync(() => strace.HasExited || processes.All(IsAttached), details: () => strace.Errors);
            Assert.False(strace.HasExited, $"strace could not attach to the members: {strace.Errors}");
            return strace;
        }
        catch
        {
            strace.Dispose();
            throw;
        }
    }
}
