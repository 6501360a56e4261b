using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// `bench syncs`: writes and deletes a file as large as the fill of a trial, and prints the stalls that follow. No
/// server runs, so these stalls are the machine's.
/// </summary>
internal static class SyncsRun
{
    private const int PieceBytes = 1_000_000;

    /// <summary>Discards follow a deletion by the journal's next commit, which takes up to five seconds.</summary>
    private static readonly TimeSpan _afterDeletion = TimeSpan.FromSeconds(10);

    public static async Task<int> RunAsync(IReadOnlyList<string> arguments)
    {
        var (megabytes, seconds) = Parse(arguments);
        if (await SyncProbe.UntilQuietAsync(CancellationToken.None) is null)
            Console.WriteLine("- the disk did not become quiet");
        using var folder = new TestFolder();
        await using var probe = new SyncProbe(await BlockDevice.OfAsync(folder.Path));
        var path = folder.Combine("fill");
        await ObserveAsync(probe, $"while writing {megabytes} MB", () => Write(path, megabytes), TimeSpan.Zero);
        await ObserveAsync(probe, "after writing", static () => { }, TimeSpan.FromSeconds(seconds));
        await ObserveAsync(probe, "after deleting", () => File.Delete(path), _afterDeletion);
        return 0;
    }

    private static (int Megabytes, int Seconds) Parse(IReadOnlyList<string> arguments)
    {
        var options = (Megabytes: 1000, Seconds: 45);
        var words = new OptionWords(arguments);
        while (words.NextName() is { } name)
        {
            options = name switch
            {
                "--megabytes" => options with { Megabytes = words.Number(0, 100_000) },
                "--seconds" => options with { Seconds = words.Number(1, 3600) },
                _ => throw words.Unknown("--megabytes N --seconds S"),
            };
        }

        return options;
    }

    private static async Task ObserveAsync(SyncProbe probe, string when, Action work, TimeSpan afterwards)
    {
        var began = probe.Now;
        work();
        await Task.Delay(afterwards);
        var stalls = DiskStall.Summarize([.. probe.Timeline.Stalls(began, probe.Now)]);
        Console.WriteLine($"- stalls in {(probe.Now - began).TotalSeconds:0.0} s {when}: {stalls}");
    }

    /// <summary>Syncs each piece, as a log does, so this machine's cache keeps nothing to write later.</summary>
    private static void Write(string path, int megabytes)
    {
        using var file = File.Create(path);
        var piece = new byte[PieceBytes];
        for (var written = 0; written < megabytes; written++)
        {
            Random.Shared.NextBytes(piece);
            file.Write(piece);
            file.Flush(flushToDisk: true);
        }
    }
}
