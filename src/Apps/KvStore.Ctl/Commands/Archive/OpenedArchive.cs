using System.Globalization;
using KvStore.Archive;
using KvStore.Archive.Stores;
using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>
/// The archive that a command line names, with the encryption keys, history and moment that its flags select. Its
/// methods block on I/O.
/// </summary>
internal sealed class OpenedArchive : IDisposable
{
    private readonly Invocation _call;
    private readonly ReadAheadStore _store;
    private readonly ArchiveKeys _keys;
    private readonly Dictionary<ulong, ArchiveReader> _readers = [];
    private List<ulong>? _histories;
    private ulong? _chosen;
    private volatile Func<string> _progress = static () => "listing the archive";

    private OpenedArchive(Invocation call, (string Text, bool IsDefault) url, ArchiveUse use)
    {
        _call = call;
        Url = Read("invalid archive URL", () => ArchiveUrl.Parse(GoText.ToSecret(url.Text)));
        // An empty --archive-key-file switches the variable off.
        if (call.IsGiven(KeyFileFlag))
            _keys = call.Value(KeyFileFlag) is [_, ..] given ? ReadKeys(KeyFileFlag.Name, given) : ArchiveKeys.None;
        else if (use != ArchiveUse.List && ArchiveVariables.KeyFileOf(call, Url) is { } path)
            _keys = ReadKeys(ArchiveVariables.KeyFile, path);
        else
            _keys = ArchiveKeys.None;
        Defaults = new ArchiveDefaults(call, this, use, url.IsDefault);
        DefaultHistory = () => Defaults.UsualHistory;
        _store = new ReadAheadStore(Url.Open(), call.Stopping);
    }

    public static Flag<string> KeyFileFlag =>
        Flag.Text(
            "--archive-key-file",
            "",
            $"File with the keys of an encrypted archive ({ArchiveVariables.KeyFile} if none given)"
        );
    public static Flag<string> HistoryFlag =>
        Flag.Text("--history", "", "ID of the history, if the archive has several; `archive list` shows them");
    public static Flag<string> AtFlag => Flag.Text("--at", "", $"The moment: {ArchiveCommands.Time}");
    public static Flag<long> RevFlag => Flag.Unsigned("--rev", "0", "The moment, as a revision");
    public static Flag<long> ToIndexFlag =>
        Flag.Unsigned("--to-index", "0", "The moment, as the index that `archive log` or another restore has shown");
    private static Flag<long> ToRevisionFlag => Flag.Unsigned("--to-revision", "0", "The same as --rev");
    private static Flag<string> ToTimeFlag => Flag.Text("--to-time", "", "The same as --at");

    /// <summary>The flags of every command that opens an archive.</summary>
    public static Flag[] Flags => [KeyFileFlag, HistoryFlag];

    /// <summary>The flags that name the moment of a restore or a revert.</summary>
    public static Flag[] MomentFlags => [AtFlag, RevFlag, ToTimeFlag, ToRevisionFlag, ToIndexFlag];

    public ArchiveUrl Url { get; }

    public ArchiveDefaults Defaults { get; }

    public List<ulong> Histories =>
        _histories ??= ArchiveNames.Histories(_store).FindAll(Existed) is [_, ..] found
            ? found
            : throw new ArchiveException($"{Url} has no archive");

    /// <summary>
    /// Names the history (timeline) to use if the archive has several and --history is not given, or returns null.
    /// </summary>
    public Func<string?> DefaultHistory { private get; set; }

    /// <summary>The selected histories (timelines): that of --history, else all.</summary>
    public List<ulong> Wanted
    {
        get
        {
            if (!_call.IsGiven(HistoryFlag))
                return Histories;
            var given = _call.Value(HistoryFlag);
            return GoNumbers.TryParseHexUInt64(given, out var history, out _) && Histories.Contains(history)
                ? [history]
                : throw new ArchiveException(
                    $"{Url} has no history {GoText.ToShown(GoText.Quote(given))}; it has {Names(Histories)}"
                );
        }
    }

    /// <summary>
    /// The reader of the selected or default history (timeline). Without either, it throws: the operator must choose.
    /// </summary>
    public ArchiveReader Reader => ReaderOf(_chosen ??= Defaults.ChooseHistory(DefaultHistory()));

    /// <summary>
    /// Runs a command of the group `archive`, which has this many arguments with the URL. A variable may stand in for
    /// the URL.
    /// </summary>
    public static Task<T> WithAsync<T>(
        Invocation call,
        int arguments,
        ArchiveUse use,
        Func<OpenedArchive, T> work,
        bool showsProgress = true
    )
    {
        var url = ArchiveVariables.UrlOf(call, arguments - 1)
            ?? throw CtlException.BadArguments(
                $"archive {call.Command.Name} command needs {call.Command.Syntax} as its arguments; "
                    + $"without <url>, set {ArchiveVariables.Url}"
            );
        return WithAsync(call, url, use, work, showsProgress);
    }

    /// <summary>
    /// Opens the archive, runs a command's work on it, and shows the progress. An archive error ends the program with a
    /// one-line message.
    /// </summary>
    public static async Task<T> WithAsync<T>(
        Invocation call,
        (string Text, bool IsDefault) url,
        ArchiveUse use,
        Func<OpenedArchive, T> work,
        bool showsProgress
    )
    {
        using var archive = new OpenedArchive(call, url, use);
        try
        {
            var working = Task.Factory.StartNew(
                () =>
                {
                    archive.Defaults.CheckUrl();
                    return work(archive);
                },
                call.Stopping,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );
            return await (showsProgress ? call.Progress.WhileAsync(working, () => archive._progress()) : working);
        }
        catch (Exception failed) when (failed is ArchiveException or StorageException)
        {
            throw CtlException.Failure(GoText.Of(failed.Message));
        }
    }

    public ArchiveReader ReaderOf(ulong history)
    {
        if (!_readers.TryGetValue(history, out var reader))
        {
            reader = new ArchiveReader(_store, history, _keys);
            _readers[history] = reader;
        }

        return reader;
    }

    /// <summary>
    /// A history and its known ancestors, from the newest to the oldest. The oldest one's folder may have been deleted.
    /// </summary>
    public List<ulong> AncestryOf(ulong history)
    {
        List<ulong> ancestry = [history];
        while (Histories.Contains(ancestry[^1]) && ParentOf(ancestry[^1]) is { } parent && !ancestry.Contains(parent))
            ancestry.Add(parent);
        return ancestry;
    }

    /// <summary>The origin of a history. Null if it is unreadable.</summary>
    public ArchiveLineage? LineageOf(ulong history)
    {
        try
        {
            return ReaderOf(history).ReadLineage();
        }
        catch (ArchiveException)
        {
            // A member may be just writing the object that names the origin; `archive verify` reports its damage.
            return null;
        }
    }

    /// <summary>The moment that one of the <see cref="MomentFlags"/> names, or the latest.</summary>
    public ArchiveMoment Moment()
    {
        var given = Array.FindAll(MomentFlags, _call.IsGiven);
        if (given.Length > 1)
            throw CtlException.Conflict([.. given.Select(static flag => flag.Name)]);
        if (Array.Find([AtFlag, ToTimeFlag], _call.IsGiven) is { } time)
            return new ArchiveMoment.AtTime(TimeOf(time));
        if (Array.Find([RevFlag, ToRevisionFlag], _call.IsGiven) is { } revision)
            return new ArchiveMoment.AtRevision(new Revision(_call.Value(revision)));
        return _call.IsGiven(ToIndexFlag)
            ? new ArchiveMoment.AtIndex(new LogIndex((ulong)_call.Value(ToIndexFlag)))
            : ArchiveMoment.Latest;
    }

    /// <summary>
    /// Prepares a replay of the archived changes up to <paramref name="moment"/>. Warns if that is a time after the
    /// archive's end.
    /// </summary>
    public ArchiveReplay Replay(ArchiveMoment moment)
    {
        var reader = Reader;
        var replay = ReplaySilently(moment);
        if (replay.IsAfterEnd)
            _call.Errors.Write(
                WarningLine.Of(
                    $"{moment} is after the archive's last change; using the last archived state",
                    "archive-end",
                    $"{replay.SpanEnd}"
                )
            );
        if (
            moment is ArchiveMoment.AtTime
            && replay.SpanEnd.Time - _call.Environment.Time.GetUtcNow().UtcDateTime > ArchiveTimes.ClockErrorMax
        )
            _call.Errors.Write(
                WarningLine.Of(
                    "the archive has times in the future, so a clock was wrong; prefer a revision",
                    "archive-end",
                    $"{replay.SpanEnd}"
                )
            );
        ShowProgress(reader, replay.ExpectedBytes);
        return replay;
    }

    /// <summary>Like <see cref="Replay"/>, but without its warnings and its progress.</summary>
    public ArchiveReplay ReplaySilently(ArchiveMoment moment)
    {
        var reader = Reader;
        try
        {
            return ArchiveReplay.To(reader, moment);
        }
        catch (ArchiveException missing) when (missing.IsTooEarly && Wanted.Count > 1)
        {
            var others = Names(Histories.FindAll(known => known != reader.History));
            throw new ArchiveException(
                $"{missing.Message}; that is the cluster's own history, and for a moment before its restore, --history can choose {others}"
            );
        }
    }

    public DateTime TimeOf(Flag<string> flag)
    {
        var text = _call.Value(flag);
        var spans = new Lazy<List<ArchiveSpan>>(() => ArchiveSpans.Of(Reader));
        try
        {
            return TypedTime.Parse(GoText.ToShown(text), _call.Environment.Time.GetUtcNow().UtcDateTime, () =>
                spans.Value.FirstOrDefault()?.Start.Time
            );
        }
        catch (FormatException invalid)
        {
            var moments =
                spans.Value.Count == 0 ? "" : $"; the archive has the moments {string.Join(", and ", spans.Value)}";
            throw CtlException.BadArguments(
                $"invalid {flag} {GoText.Quote(text)}: {GoText.Of(invalid.Message)}{moments}"
            );
        }
    }

    public void ShowProgress(Func<string> text) => _progress = text;

    public void ShowProgress(ArchiveReader reader, long expectedBytes) =>
        _progress = () =>
            string.Create(
                CultureInfo.InvariantCulture,
                $"{GoNumbers.Size((ulong)reader.BytesRead)} of about {GoNumbers.Size((ulong)Math.Max(expectedBytes, reader.BytesRead))} read"
            );

    /// <summary>Drops the cached readers, so that the archive is listed again.</summary>
    public void CloseReaders()
    {
        foreach (var reader in _readers.Values)
            reader.Dispose();
        _readers.Clear();
    }

    public void Dispose()
    {
        CloseReaders();
        _store.Dispose();
    }

    public static string Names(List<ulong> histories) => string.Join(", ", histories.Select(ArchiveNames.Folder));

    /// <summary>
    /// A bucket as of an earlier time also lists the folders that were made later, or emptied earlier. False for those.
    /// </summary>
    private bool Existed(ulong history) => Url.AsOf is null || ReaderOf(history).StoredBytes > 0;

    private ulong? ParentOf(ulong history) => LineageOf(history) is { Parent: not 0 and var parent } ? parent : null;

    private static ArchiveKeys ReadKeys(string source, string path) =>
        Read($"invalid {source} {GoText.Quote(path)}", () =>
            ArchiveKeys.Parse(ArchiveKeyFile.Read(GoText.ToUnicode(path), GivenFiles.OpenRead))
        );

    private static T Read<T>(string what, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (FormatException invalid)
        {
            throw CtlException.BadArguments($"{what}: {GoText.Of(invalid.Message)}");
        }
    }
}
