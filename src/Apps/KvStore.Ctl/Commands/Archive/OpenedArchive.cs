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
    private volatile Func<string> _progress = static () => "listing the archive";

    private OpenedArchive(Invocation call, string url)
    {
        _call = call;
        Url = Read("invalid archive URL", () => ArchiveUrl.Parse(GoText.ToSecret(url)));
        _keys =
            call.Value(KeyFileFlag) is var path && call.IsGiven(KeyFileFlag)
                ? Read($"invalid --archive-key-file {GoText.Quote(path)}", () =>
                    ArchiveKeys.Parse(ArchiveKeyFile.Read(GoText.ToUnicode(path), GivenFiles.OpenRead))
                )
                : ArchiveKeys.None;
        _store = new ReadAheadStore(Url.Open(), call.Stopping);
    }

    public static Flag<string> KeyFileFlag =>
        Flag.Text("--archive-key-file", "", "File with the keys of an encrypted archive");
    public static Flag<string> HistoryFlag =>
        Flag.Text("--history", "", "ID of the history, if the archive has several; `archive list` shows them");
    public static Flag<long> ToIndexFlag =>
        Flag.Unsigned("--to-index", "0", "The moment, as the index that `archive log` or another restore has shown");
    private static Flag<long> ToRevisionFlag =>
        Flag.Unsigned("--to-revision", "0", "The last moment with this revision");
    private static Flag<string> ToTimeFlag => Flag.Text("--to-time", "", $"The moment: {ArchiveCommands.Time}");

    /// <summary>The flags of every command that opens an archive.</summary>
    public static Flag[] Flags => [KeyFileFlag, HistoryFlag];

    /// <summary>The flags that name the moment of a restore or a revert.</summary>
    public static Flag[] MomentFlags => [ToTimeFlag, ToRevisionFlag, ToIndexFlag];

    public ArchiveUrl Url { get; }

    public List<ulong> Histories =>
        _histories ??= ArchiveNames.Histories(_store).FindAll(Existed) is [_, ..] found
            ? found
            : throw new ArchiveException($"{Url} has no archive");

    /// <summary>The history (timeline) to use without --history, if the archive has it.</summary>
    public string? DefaultHistory { private get; set; }

    /// <summary>The selected histories (timelines): that of --history, else the default one, else all.</summary>
    public List<ulong> Wanted
    {
        get
        {
            if (!_call.IsGiven(HistoryFlag))
                return Histories.FindAll(known => ArchiveNames.Folder(known) == DefaultHistory) is [_] usual
                    ? usual
                    : Histories;
            var given = _call.Value(HistoryFlag);
            return GoNumbers.TryParseHexUInt64(given, out var history, out _) && Histories.Contains(history)
                ? [history]
                : throw new ArchiveException(
                    $"{Url} has no history {GoText.ToShown(GoText.Quote(given))}; it has {Names(Histories)}"
                );
        }
    }

    /// <summary>
    /// The reader of the selected history (timeline). Throws if there are several: the operator must choose.
    /// </summary>
    public ArchiveReader Reader =>
        Wanted is [var only]
            ? ReaderOf(only)
            : throw new ArchiveException(
                $"{Url} has several histories: {Names(Histories)}; choose one with --history (`kvctl archive list` shows their times)"
            );

    /// <summary>Runs a command of the group `archive`, whose first argument is the URL.</summary>
    public static Task<T> WithAsync<T>(
        Invocation call,
        int arguments,
        Func<OpenedArchive, T> work,
        bool showsProgress = true
    )
    {
        if (call.Arguments.Count != arguments)
            throw CtlException.BadArguments(
                $"archive {call.Command.Name} command needs {call.Command.Syntax} as its arguments"
            );
        return WithAsync(call, call.Arguments[0], work, showsProgress);
    }

    /// <summary>
    /// Opens the archive, runs a command's work on it, and shows the progress. An archive error ends the program with a
    /// one-line message.
    /// </summary>
    public static async Task<T> WithAsync<T>(
        Invocation call,
        string url,
        Func<OpenedArchive, T> work,
        bool showsProgress
    )
    {
        using var archive = new OpenedArchive(call, url);
        try
        {
            var working = Task.Factory.StartNew(
                () => work(archive),
                call.Stopping,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );
            return await (showsProgress ? call.Progress.WhileAsync(working, () => archive._progress()) : working);
        }
        catch (Exception failed) when (failed is ArchiveException or StorageException)
        {
            throw new CtlException(ExitCode.Error, GoText.Of(failed.Message));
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

    /// <summary>Prepares a replay up to the moment that one of these flags names, or to the latest.</summary>
    public ArchiveReplay Replay(Flag<string> timeFlag, Flag<long> revisionFlag) =>
        Replay(MomentOf(timeFlag, revisionFlag));

    /// <summary>The moment that one of the <see cref="MomentFlags"/> names, or the latest.</summary>
    public ArchiveMoment Moment() => MomentOf(ToTimeFlag, ToRevisionFlag);

    private ArchiveMoment MomentOf(Flag<string> timeFlag, Flag<long> revisionFlag)
    {
        var given = Array.FindAll<Flag>([timeFlag, revisionFlag, ToIndexFlag], _call.IsGiven);
        if (given.Length > 1)
            throw CtlException.BadArguments(
                $"{string.Join<Flag>(" and ", given)} cannot be set at the same time, choose one"
            );
        if (_call.IsGiven(timeFlag))
            return new ArchiveMoment.AtTime(TimeOf(timeFlag));
        if (_call.IsGiven(revisionFlag))
            return new ArchiveMoment.AtRevision(new Revision(_call.Value(revisionFlag)));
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
        var replay = ArchiveReplay.To(reader, moment);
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

    /// <summary>
    /// A bucket as of an earlier time also lists the folders that were made later, or emptied earlier. False for those.
    /// </summary>
    private bool Existed(ulong history) => Url.AsOf is null || ReaderOf(history).StoredBytes > 0;

    private static string Names(List<ulong> histories) => string.Join(", ", histories.Select(ArchiveNames.Folder));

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
