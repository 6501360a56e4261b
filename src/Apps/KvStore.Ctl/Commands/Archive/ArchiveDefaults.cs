using KvStore.Archive;

namespace KvStore.Ctl;

/// <summary>
/// Names the URL and the history that a command takes from a default, and checks both against the running cluster.
/// Without a cluster that answers, nothing is refused, because a restore must work then. Blocks on I/O.
/// </summary>
internal sealed class ArchiveDefaults(Invocation call, OpenedArchive archive, ArchiveUse use, bool hasDefaultUrl)
{
    private const string HowToChoose = "choose one with --history (`kvctl archive list` shows their times)";

    private RunningArchive? _running;

    /// <summary>Why the cluster does not write this archive. Null if it does, or if that is not known.</summary>
    private string? _elsewhere;

    /// <summary>The history that the running cluster writes in this archive, or null.</summary>
    public string? CurrentHistory => _elsewhere is null ? _running?.History : null;

    private bool HasDefaultHistory => !call.IsGiven(OpenedArchive.HistoryFlag);

    /// <summary>A revert has a cluster in any case. Other commands do not guess at the default endpoint.</summary>
    private bool HasCluster => call.IsGiven(GlobalFlags.Endpoints) || use == ArchiveUse.Revert;

    private bool StopsForDoubt =>
        use switch
        {
            ArchiveUse.Look or ArchiveUse.List => false,
            ArchiveUse.Revert => !call.Value(ArchiveRevertCommand.OtherClusterFlag),
            _ => true,
        };

    /// <summary>Asks the cluster, and throws or warns if it does not write this archive.</summary>
    public void CheckUrl()
    {
        if (hasDefaultUrl)
            Say($"using the archive {archive.Url} of {ArchiveVariables.Url}");
        // A list asks the cluster in any case, to mark its history.
        if (!HasCluster || !(hasDefaultUrl || HasDefaultHistory || use == ArchiveUse.List))
            return;
        (_running, var refusal) = RunningArchive.Ask(call);
        if (refusal is not null)
        {
            StopOrWarn($"{refusal}, so the archive is not compared with the cluster's", "correct that");
            return;
        }

        if (_running is null)
        {
            if (hasDefaultUrl)
                Say("no member answers, so the archive is not compared with the cluster's");
            return;
        }

        _elsewhere = WhyElsewhere(_running);
        if (_elsewhere is null)
            return;
        var doubt = hasDefaultUrl
            ? $"{_elsewhere}, so {ArchiveVariables.Url} may name that of another cluster, or a former one"
            : _elsewhere;
        StopOrWarn(doubt, "correct that variable or the endpoints");
    }

    /// <summary>
    /// The history for a command that reads one: that of --history, else the only one, else
    /// <paramref name="usual"/>. Throws if there is none.
    /// </summary>
    public ulong ChooseHistory(string? usual)
    {
        var wanted = archive.Wanted;
        if (wanted is [var only])
        {
            // A URL on the command line also chooses the only history at that place.
            if (HasDefaultHistory && hasDefaultUrl)
                Say($"using history {ArchiveNames.Folder(only)}, the only one in the archive");
            CheckHistories(isGuess: hasDefaultUrl);
            return only;
        }

        if (wanted.FindAll(known => ArchiveNames.Folder(known) == usual) is not [var found])
            throw new ArchiveException(
                $"{archive.Url} has several histories: {OpenedArchive.Names(wanted)}; {HowToChoose}"
            );
        Say($"using history {usual} of the running cluster");
        CheckHistories(isGuess: true);
        return found;
    }

    /// <summary>
    /// The history that a command prefers among several. A restore prefers none: the members that run meanwhile may be
    /// left over from the old cluster, be restored already, or have founded an empty cluster after the loss.
    /// </summary>
    public string? UsualHistory => use == ArchiveUse.Restore ? null : _running?.History;

    /// <summary>For a command that reads all histories. Throws or warns if one is unrelated to the cluster's.</summary>
    public void CheckAllHistories() => CheckHistories(isGuess: hasDefaultUrl);

    /// <summary>
    /// A cluster that has lost its data and started empty begins an unrelated history. Its operator then wants the
    /// other history. A restored cluster raises no doubt, because its operator has chosen its data already.
    /// <paramref name="isGuess"/> is false if the command line leaves nothing to choose.
    /// </summary>
    private void CheckHistories(bool isGuess)
    {
        if (!HasDefaultHistory || _running?.History is not { } own)
            return;
        var archived = archive.Histories.FindAll(known => ArchiveNames.Folder(known) == own);
        if (archived.Exists(known => archive.LineageOf(known)?.IsRestored == true))
            return;
        var ownRoot = archived.ConvertAll(RootOf);
        var unrelated = archive.Histories.FindAll(known => !ownRoot.Contains(RootOf(known)));
        if (unrelated.Count == 0)
            return;
        var doubt =
            $"the running cluster has history {own}, but {archive.Url} has other histories that are unrelated to it: "
            + OpenedArchive.Names(unrelated);
        if (isGuess && StopsForDoubt)
            throw new ArchiveException($"{doubt}; {HowToChoose}");
        Warn($"{doubt}; --history chooses one");
    }

    /// <summary>A doubt about the URL never stops a command that has the URL as an argument.</summary>
    private void StopOrWarn(string doubt, string remedy)
    {
        if (hasDefaultUrl && StopsForDoubt)
            throw new ArchiveException($"{doubt}; {remedy}, or give {archive.Url} as an argument");
        Warn(doubt);
    }

    private string? WhyElsewhere(RunningArchive running)
    {
        if (!running.IsWritten)
            return "the running cluster writes no archive";
        var (match, url) = running.Compare(archive.Url);
        var isElsewhere = match == PlaceMatch.Other || (match == PlaceMatch.Unknown && LacksChangesOf(running));
        if (!isElsewhere)
            return null;
        return url is null
            ? $"the running cluster has archived changes that {archive.Url} lacks"
            : $"the running cluster writes to another archive, {url}";
    }

    /// <summary>The archive is listed after the members have answered, so it has all that they have archived.</summary>
    private bool LacksChangesOf(RunningArchive running)
    {
        // A bucket as of an earlier time lacks the later changes on purpose.
        if (running.History is null || running.Revision == 0 || archive.Url.AsOf is not null)
            return false;
        if (archive.Histories.FindAll(known => ArchiveNames.Folder(known) == running.History) is not [var history])
            return true;
        return ArchiveSpans.HighestRevision(archive.ReaderOf(history)).Value < running.Revision;
    }

    /// <summary>
    /// The earliest known ancestor of a history, whose folder may have been deleted. Histories with the same root are
    /// related by restores or recoveries.
    /// </summary>
    private ulong RootOf(ulong history) => archive.AncestryOf(history)[^1];

    private void Say(string line)
    {
        call.Errors.Write(GoText.Of(line + "\n"));
        call.Errors.Flush();
    }

    private void Warn(string message)
    {
        call.Errors.Write(WarningLine.Of(message, "archive", archive.Url.Text));
        call.Errors.Flush();
    }
}

/// <summary>What a command does with an archive. A doubtful default stops every use but Look and List.</summary>
internal enum ArchiveUse
{
    /// <summary>It shows keys or changes.</summary>
    Look,

    /// <summary>It shows the histories, for which it needs no key.</summary>
    List,

    Verify,

    Export,

    Restore,

    Revert,
}
