using System.Globalization;
using System.Reflection;
using KvStore.Testing;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Fuzzer;

/// <summary>
/// The program behind `./build.sh fuzz`. It runs one <see cref="FuzzTarget"/> of a test project that is built.
/// </summary>
internal static class Program
{
    /// <summary>The command with which afl-fuzz starts the instrumented copy of this program.</summary>
    public const string Serve = "serve";

    public static int Main(string[] args)
    {
        switch (args)
        {
            case [Serve, var assembly, var name]:
                ServeFuzzer(assembly, name);
                return 0;
            case [var assembly, var name, var folder, var minutes]:
                return Fuzz(
                    assembly,
                    name,
                    folder,
                    TimeSpan.FromMinutes(double.Parse(minutes, CultureInfo.InvariantCulture))
                );
            default:
                Console.Error.WriteLine("usage: kvstore-fuzz TEST_ASSEMBLY CLASS EMPTY_FOLDER MINUTES");
                return 2;
        }
    }

    private static int Fuzz(string assembly, string name, string folder, TimeSpan time)
    {
        var target = Load(assembly, name);
        var run = new AflRun(folder);
        run.Prepare(target, Path.GetDirectoryName(assembly)!);
        var end = run.Run(Path.GetFileName(assembly), name, time);
        List<string> findings =
        [
            .. Finding.Among(run.FailedInputs, target, folder),
            .. end.Problem is null ? [] : new[] { end.Problem },
        ];
        // One write, because several targets share the output.
        Console.Write(
            $"{Path.GetFileName(folder), -14} {end.Figures}, findings: {findings.Count}\n{string.Concat(findings.Select(static finding => $"{finding}\n\n"))}"
        );
        return findings.Count == 0 ? 0 : 1;
    }

    private static void ServeFuzzer(string assembly, string name)
    {
        // Instrumented code may run only within the call, and that includes the target's constructor.
        FuzzTarget? target = null;
        // Standard input is a file. SharpFuzz may copy it before afl-fuzz has written the first input, so its stream is
        // not used.
        using var file = new SafeFileHandle(0, ownsHandle: false);
        SharpFuzz.Fuzzer.Run(
            (Stream _) =>
            {
                var input = new byte[RandomAccess.GetLength(file)];
                RandomAccess.Read(file, input, 0);
                (target ??= Load(assembly, name)).Run(input);
            }
        );
    }

    private static FuzzTarget Load(string assembly, string name) =>
        (FuzzTarget)
            Activator.CreateInstance(Assembly.LoadFrom(assembly).ExportedTypes.Single(type => type.Name == name))!;
}
