using KvStore.Node;

namespace KvStore.Ctl;

/// <summary>Tells the operator what `member recover` cannot save from damaged data.</summary>
internal static class RecoveryLosses
{
    private const string OtherSource = "prefer another member if its last entry is at least as new";

    /// <summary>
    /// Prints each lost key at once, because there may be millions, and returns their number. Refuses to leave out
    /// commands of the log unless <paramref name="isForced"/>, because their keys cannot be listed.
    /// </summary>
    public static long Report(Invocation call, RecoveredData data, bool isForced)
    {
        void Warn(string text) => call.Errors.Write(GoText.Of($"warning: {text}\n"));

        if (data.EndsAtDamage && !isForced)
            throw Outcome.Refusal(
                $"{TopText.Printable(data.LostEnd!)}; the recovered data would lack the writes from there on, "
                    + "so recover another member whose last entry is at least as new, or use --force"
            );
        if (data.LostEnd is { } cut)
            Warn(
                $"{TopText.Printable(cut)}; the recovered data will lack any writes that were there, so {OtherSource}"
            );
        if (data.Damage is null)
            return 0;
        Warn($"the store is damaged: {TopText.Printable(data.Damage)}");
        var lostKeys = data.ListLostKeys(key =>
        {
            call.Stopping.ThrowIfCancellationRequested();
            call.Errors.Write($"lost key:      {GoText.Quote(GoText.OfBytes(key))}\n");
        });
        call.Errors.Write(GoText.Of($"keys lost:     {lostKeys}\n"));
        if (lostKeys > 0)
            Warn($"the recovered data will lack these keys, whose values cannot be read; {OtherSource}");
        if (data.Members.Count > 1 && (lostKeys > 0 || data.FirstSkipped is not null))
            Warn(
                "start all members first: a peer with a sound store repairs this one. If all are damaged, "
                    + "run \"kvctl export\" while they run, which reads each key from a member that can read it"
            );
        if (data.FirstSkipped is not { } first)
            return lostKeys;
        var fact =
            $"entry {first} of the log needs a value that cannot be read, so the recovered data will lack "
            + $"the writes of entries {first} to {data.Last.Index}, and their keys keep older values";
        if (!isForced)
            throw Outcome.Refusal(
                $"{fact}; recover another member whose last entry is at least as new, or use --force"
            );
        Warn($"{fact}; {OtherSource}");
        return lostKeys;
    }
}
