namespace KvStore.RocksDb;

/// <summary>
/// Chooses the files of values to rewrite, as the cleaner of a log-structured file system does (ADR 0080):
/// 1. the files that are nearly empty;
/// 2. the emptiest other files, while the dead values take too much space, or their marks too much memory;
/// 3. rows of small files, which a quiet member flushes and rewrites leave behind.
/// </summary>
/// <param name="FileBytes">The size of the files that a rewrite makes. A file with less than half is small.</param>
/// <param name="RunBytesMax">Adjacent files of up to this total size are rewritten together, as one run.</param>
/// <param name="MarkWordsMax">See <see cref="RocksStoreOptions.MarkWordsMax"/>.</param>
internal sealed record CleaningRules(long FileBytes, long RunBytesMax, int MarkWordsMax)
{
    /// <summary>
    /// The most bytes of dead values and of keys for each live byte. A store then takes at most 1.5 times its data.
    /// </summary>
    private const double ExtraPerLiveByteMax = 0.45;

    /// <summary>
    /// This many dead bytes for each live byte are allowed, however much the keys take. With fewer, the cleaner would
    /// write over twice as much as it frees.
    /// </summary>
    private const double DeadPerLiveByteMin = 0.2;

    /// <summary>A file with this share of live bytes costs little to rewrite, so waiting would gain nothing.</summary>
    private const double NearlyEmpty = 1.0 / 32;

    /// <summary>
    /// The fewest small files that are joined. A quiet member flushes twice a minute, so it joins files every eight
    /// minutes.
    /// </summary>
    private const int JoinedFilesMin = 16;

    /// <summary>
    /// The fewest small files that are joined if a large file follows, so that no flush adds to them.
    /// </summary>
    private const int EnclosedFilesMin = 4;

    /// <summary>A joined file is this many times larger than each part, so a value is joined seldom.</summary>
    private const int JoinGrowthMin = 4;

    /// <summary>Returns the runs that are due, the emptiest first.</summary>
    /// <param name="files">All files, in the order of their revisions.</param>
    /// <param name="tablesBytes">The size of the files of the other tables, which are mostly the keys' index.</param>
    public List<ValueFile[]> Due(ValueFile[] files, long tablesBytes)
    {
        var chosen = files.Where(IsNearlyEmpty).ToHashSet();
        var deadBytesMax = DeadBytesMax(files.Sum(static file => file.LiveBytes), tablesBytes);
        ChooseWorst(files, chosen, static file => file.DeadBytes, deadBytesMax);
        ChooseWorst(files, chosen, static file => file.MarkWords, MarkWordsMax);
        for (var start = 0; start < files.Length; )
        {
            var joined = JoinedCount(files.AsSpan(start));
            chosen.UnionWith(files[start..(start + joined)]);
            start += Math.Max(joined, 1);
        }

        return Runs(files, chosen.Contains);
    }

    /// <summary>Like <see cref="Due"/>, but the runs cover all dead values and all small files.</summary>
    public List<ValueFile[]> All(ValueFile[] files) => Runs(files, file => file.MarkWords > 0 || IsSmall(file));

    private static long DeadBytesMax(long liveBytes, long tablesBytes)
    {
        // The keys of the rows in the files of values take up to as much as the other tables do.
        var keyBytes = 2 * tablesBytes;
        return (long)Math.Max((liveBytes * ExtraPerLiveByteMax) - keyBytes, liveBytes * DeadPerLiveByteMin);
    }

    private static bool IsNearlyEmpty(ValueFile file) => file.LiveBytes <= file.Bytes * NearlyEmpty;

    private bool IsSmall(ValueFile file) => file.LiveBytes < FileBytes / 2;

    /// <summary>Adds the files with the most waste for each byte, until the waste of the rest is allowed.</summary>
    private static void ChooseWorst(
        ValueFile[] files,
        HashSet<ValueFile> chosen,
        Func<ValueFile, long> wasteOf,
        long wasteMax
    )
    {
        var rest = files.Except(chosen).ToArray();
        var waste = rest.Sum(wasteOf);
        foreach (var file in rest.OrderByDescending(file => (double)wasteOf(file) / file.Bytes))
        {
            if (waste <= wasteMax)
                return;
            chosen.Add(file);
            waste -= wasteOf(file);
        }
    }

    /// <summary>How many of the first files are worth joining; zero if none are.</summary>
    private int JoinedCount(ReadOnlySpan<ValueFile> files)
    {
        var total = 0L;
        var largest = 0L;
        for (var count = 1; count <= files.Length && IsSmall(files[count - 1]); count++)
        {
            total += files[count - 1].LiveBytes;
            largest = Math.Max(largest, files[count - 1].LiveBytes);
            if (count >= JoinedFilesMin && total >= JoinGrowthMin * largest)
                return count;
            var isEnclosed = count < files.Length && !IsSmall(files[count]);
            if (isEnclosed && count >= EnclosedFilesMin)
                return count;
        }

        return 0;
    }

    /// <summary>Groups the chosen files into runs, the emptiest first.</summary>
    public List<ValueFile[]> Runs(ValueFile[] files, Func<ValueFile, bool> isChosen)
    {
        var runs = new List<ValueFile[]>();
        for (var next = 0; next < files.Length; )
        {
            var start = next++;
            if (!isChosen(files[start]))
                continue;
            var bytes = files[start].Bytes;
            while (next < files.Length && isChosen(files[next]) && bytes + files[next].Bytes <= RunBytesMax)
                bytes += files[next++].Bytes;
            runs.Add(files[start..next]);
        }

        // Rewriting a single file without a dead value would gain nothing.
        runs.RemoveAll(static run => run is [{ MarkWords: 0 }]);
        return [.. runs.OrderBy(LiveShare)];
    }

    private static double LiveShare(ValueFile[] run) =>
        (double)run.Sum(static file => file.LiveBytes) / run.Sum(static file => file.Bytes);
}
