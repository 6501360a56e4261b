using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace KvStore.Mutator;

/// <summary>
/// Tries a sample of one project's mutants: with its own tests, and what survives those with the simulator and with
/// Node's tests.
/// </summary>
internal sealed class MutationRun(string project, MutationOptions options)
{
    public const string Folder = ".cache/mutate";

    private const string HarmlessList = "tools/KvStore.Mutator/harmless.txt";
    private const string Harmless = "harmless";
    private const string Survived = "SURVIVED";
    private const string Killed = "killed by ";

    // With several threads, a test that hangs does not keep another one from failing.
    private static readonly string[] _firstTier =
    [
        "-noLogo",
        "-noColor",
        "-noAutoReporters",
        "-maxThreads",
        "4",
        "-trait-",
        "Tier=e2e",
        "-trait-",
        "Tier=soak",
    ];

    private readonly string _assembly = $"KvStore.{project}.dll";
    private readonly string _report = $"{Folder}/{project}.tsv";

    /// <summary>Returns how many mutants are killed or harmless, and how many have survived.</summary>
    public async Task<(int Settled, int Survived)> RunAsync()
    {
        foreach (var leftOver in Directory.CreateDirectory(Folder).GetDirectories())
            leftOver.Delete(recursive: true);
        var code = new CoreProject($"{Judge.FolderOf($"KvStore.{project}.Tests")}/{_assembly}");
        var judges = JudgesOf(code.CompileSound());
        var all = code.Mutants.ToList();
        // A mutant's place in this order depends on nothing but its name. So a change of the code leaves most of the
        // sample as it was.
        var sample = all.OrderBy(
                mutant => Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes($"{options.Seed} {mutant.Name}"))),
                StringComparer.Ordinal
            )
            .Where(code.Compiles)
            .Take(options.Mutants)
            .ToList();
        Console.WriteLine($"{project}: {sample.Count} of about {all.Count} mutants, with --seed {options.Seed}");

        var verdicts = KnownVerdicts();
        await Parallel.ForEachAsync(sample.Where(mutant => !verdicts.ContainsKey(mutant.Name)), async (mutant, _) =>
        {
            verdicts[mutant.Name] = await JudgeAsync(code.Compile(mutant), judges);
            if (verdicts[mutant.Name] == Survived)
                Console.WriteLine($"{Survived} {mutant.Place}\n  {mutant.Name}");
            Save(sample, verdicts);
        });

        Save(sample, verdicts);
        var harmless = sample.Count(mutant => verdicts[mutant.Name] == Harmless);
        var survived = sample.Count(mutant => verdicts[mutant.Name] == Survived);
        Console.WriteLine(
            $"{project}: {sample.Count - harmless - survived} killed, {harmless} listed as harmless, {survived} survived; all are in {_report}"
        );
        return (sample.Count - survived, survived);
    }

    private static async Task<string> JudgeAsync(byte[] mutant, List<Judge> judges)
    {
        foreach (var judge in judges)
        {
            if (await judge.TryKillAsync(mutant) is { } killer)
                return Killed + killer;
        }

        return Survived;
    }

    /// <summary>After each mutant, so that --survivors can go on with a run that was interrupted.</summary>
    private void Save(List<Mutant> sample, ConcurrentDictionary<string, string> verdicts)
    {
        lock (verdicts)
            File.WriteAllLines(
                _report,
                sample.Select(mutant =>
                    $"{mutant.Name}\t{mutant.Place}\t{verdicts.GetValueOrDefault(mutant.Name, "not tried")}"
                )
            );
    }

    private List<Judge> JudgesOf(byte[] sound)
    {
        var own = new Judge($"KvStore.{project}.Tests", _firstTier, _assembly, sound);
        return options.HasOnlyOwnTests
            ? [own]
            :
            [
                own,
                new("KvStore.Simulation", ["--seeds", "1..200"], _assembly, sound),
                new("KvStore.Node.Tests", _firstTier, _assembly, sound),
                new("KvStore.EtcdFormat.Tests", _firstTier, _assembly, sound),
            ];
    }

    private ConcurrentDictionary<string, string> KnownVerdicts()
    {
        var verdicts = new ConcurrentDictionary<string, string>();
        foreach (var line in options.HasOnlySurvivors && File.Exists(_report) ? File.ReadAllLines(_report) : [])
        {
            if (
                line.Split('\t') is [var name, _, var verdict, ..]
                && verdict.StartsWith(Killed, StringComparison.Ordinal)
            )
                verdicts[name] = verdict;
        }

        foreach (var line in File.ReadAllLines(HarmlessList).Where(static line => line is [not '#', ..]))
            verdicts[line] = Harmless;
        return verdicts;
    }
}

internal sealed record MutationOptions
{
    /// <summary>For each project. With this many, all four take about half an hour.</summary>
    public int Mutants { get; init; } = 100;

    public int Seed { get; init; } = 1;

    /// <summary>Leaves out the simulator and Node's tests, which take a minute for each survivor.</summary>
    public bool HasOnlyOwnTests { get; init; }

    /// <summary>Does not try again what the last run has killed.</summary>
    public bool HasOnlySurvivors { get; init; }

    /// <summary>For build.sh, before it builds everything.</summary>
    public bool OnlyChecksArguments { get; init; }
}
