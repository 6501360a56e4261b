using System.Runtime.InteropServices;
using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// After a storage failure the process must exit at once, even if a native library or the log file hangs.
/// </summary>
public sealed partial class ProcessEndTests
{
    internal const string EndVerb = "end-beside-what-hangs";

    private const int Code = 3;

    [Fact]
    public async Task Now_BesideALibraryAndALogThatHang_EndsWithItsCode()
    {
        var dotnet = Environment.ProcessPath!.EndsWith("dotnet", StringComparison.Ordinal)
            ? Environment.ProcessPath
            : "dotnet";
        using var child = ChildProcess.Start(dotnet, ["exec", typeof(Program).Assembly.Location, EndVerb]);
        await child.WaitForExitAsync(TimeSpan.FromMinutes(1));
        (child.ExitCode, child.Errors).Should().Be((Code, ""));
    }

    /// <summary>
    /// Runs in the child process. Both a native exit handler and the final flush of the log hang forever.
    /// </summary>
    internal static unsafe int EndBesideWhatHangs()
    {
        if (AtExit(&HangAtExit, 0, 0) != 0)
            return 1;
        ProcessEnd.Now(Code, Hang, TimeSpan.FromMilliseconds(10));
        return 2;
    }

    [UnmanagedCallersOnly]
    private static void HangAtExit(nint argument) => Hang();

    private static void Hang()
    {
        using var never = new ManualResetEventSlim();
        never.Wait();
    }

    [LibraryImport("libc", EntryPoint = "__cxa_atexit")]
    private static unsafe partial int AtExit(delegate* unmanaged<nint, void> act, nint argument, nint library);
}
