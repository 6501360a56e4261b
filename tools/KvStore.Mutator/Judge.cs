using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Mutator;

/// <summary>A test program that mutants meet. Each run has a copy of its folder, so several can run at once.</summary>
internal sealed class Judge
{
    private const string FailMark = " [FAIL]";

    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(100);

    private static volatile bool _isInterrupted;

    private readonly string _project;
    private readonly string[] _arguments;
    private readonly string _assembly;
    private readonly Lazy<Task<Verdict>> _sound;

    /// <param name="project">The program's folder in tests.</param>
    /// <param name="arguments">The program's.</param>
    /// <param name="assembly">The name of the file that the mutants replace.</param>
    /// <param name="sound">That file without a mutation.</param>
    public Judge(string project, string[] arguments, string assembly, byte[] sound)
    {
        (_project, _arguments, _assembly) = (project, arguments, assembly);
        _sound = new(() => RunAsync(sound, TimeSpan.FromHours(1), TimeSpan.FromHours(1)));
    }

    public static string FolderOf(string project) => $"tests/{project}/bin/Release/net11.0";

    /// <summary>
    /// What has killed the mutant, or null. A mutant that runs twice as long as sound code is taken to hang.
    /// </summary>
    public async Task<string?> TryKillAsync(byte[] mutant)
    {
        var sound = await _sound.Value;
        if (sound.Failure is not null)
            throw new UnsoundCodeException($"without any mutation, there is a failure; mend it first: {sound.Failure}");
        // Processor time does not depend on what else the machine does. The clock is only for a mutant that waits.
        return (
            await RunAsync(
                mutant,
                (2 * sound.ProcessorTime) + TimeSpan.FromSeconds(3),
                (10 * sound.Time) + TimeSpan.FromMinutes(2)
            )
        ).Failure;
    }

    private static void Abandon(Process program)
    {
        _isInterrupted = true;
        program.Kill(entireProcessTree: true);
    }

    private static async Task<string?> FirstFailureAsync(Process program)
    {
        while (await program.StandardOutput.ReadLineAsync() is { } line)
        {
            if (line.EndsWith(FailMark, StringComparison.Ordinal))
                return line[..^FailMark.Length].Trim();
        }

        await program.WaitForExitAsync();
        return program.ExitCode == 0
            ? null
            : $"{Path.GetFileName(program.StartInfo.FileName)} exits with {program.ExitCode}";
    }

    private static TimeSpan? ProcessorTimeOf(Process program)
    {
        try
        {
            program.Refresh();
            return program.TotalProcessorTime;
        }
        catch (Exception ended) when (ended is InvalidOperationException or System.ComponentModel.Win32Exception)
        {
            return null;
        }
    }

    private async Task<Verdict> RunAsync(byte[] assembly, TimeSpan processorTimeMax, TimeSpan timeMax)
    {
        // Inside the checkout, because tests look for their data above their own folder.
        var folder = Directory.CreateDirectory($"{MutationRun.Folder}/{Guid.NewGuid():n}");
        foreach (var file in Directory.GetFiles(FolderOf(_project), "*", SearchOption.AllDirectories))
        {
            var copy = new FileInfo(Path.Combine(folder.FullName, Path.GetRelativePath(FolderOf(_project), file)));
            copy.Directory!.Create();
            File.Copy(file, copy.FullName);
        }

        await File.WriteAllBytesAsync(Path.Combine(folder.FullName, _assembly), assembly);

        var start = new ProcessStartInfo(Path.Combine(folder.FullName, _project), _arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        // A mutant may allocate without end, and a killed program leaves its files behind.
        start.Environment["DOTNET_GCHeapHardLimit"] = "0x100000000";
        start.Environment["TMPDIR"] = folder.FullName;
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        using var program = Process.Start(start)!;
        // A mutant may loop for ever, so it must not outlive this program.
        using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => Abandon(program));
        using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => Abandon(program));
        program.BeginErrorReadLine();
        var clock = Stopwatch.StartNew();
        var used = TimeSpan.Zero;
        var failure = FirstFailureAsync(program);
        using (var looks = new PeriodicTimer(_look))
        {
            while (
                !failure.IsCompleted
                && used < processorTimeMax
                && clock.Elapsed < timeMax
                && await looks.WaitForNextTickAsync()
            )
                used = ProcessorTimeOf(program) ?? used;
        }

        // The signal has ended the program, and ends this one in a moment. That is no verdict.
        if (_isInterrupted)
            await new TaskCompletionSource().Task;
        var verdict = new Verdict(failure.IsCompleted ? await failure : $"{_project} hangs", used, clock.Elapsed);
        program.Kill(entireProcessTree: true);
        await failure;
        await program.WaitForExitAsync();
        folder.Delete(recursive: true);
        return verdict;
    }

    private sealed record Verdict(string? Failure, TimeSpan ProcessorTime, TimeSpan Time);
}

internal sealed class UnsoundCodeException(string message) : Exception(message);
