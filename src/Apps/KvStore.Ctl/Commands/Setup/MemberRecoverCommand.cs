using KvStore.Archive;
using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// Makes a stopped member a cluster of one after its majority is lost. It is a restore whose source is the member's own
/// data.
/// </summary>
internal static class MemberRecoverCommand
{
    private static readonly Option<string> _bump = Flag.Text(
        "--bump-revision",
        "",
        "Raise the revision by this number, instead of to the time in microseconds; 0 keeps it, and its history"
    );

    private static readonly Option<bool> _force = Flag.Boolean(
        "--force",
        "Recover even if other members still serve, or disk space seems short"
    );

    public static Command Definition { get; } =
        Outcome.Local(
            "recover",
            "Makes the stopped member on this machine a cluster of one, and keeps its old data (KvStore only)",
            "",
            Run,
            _bump,
            _force,
            MemberMachineCommands.Directory,
            DataDirectory.Flag,
            DataDirectory.WalFlag
        );

    private static Outcome Run(Invocation call)
    {
        if (call.Arguments.Count > 0)
            throw new CtlException(
                ExitCode.BadArguments,
                "member recover takes no argument; name a data directory with --data-dir"
            );
        var bump = GivenBump(call.Line);
        var settings = Settings(call);
        var given = settings?.Directories ?? GivenDirectories(call);
        var files = new OsFileSystem();
        if (!Directory.Exists(given.MemberDirectory))
            throw Outcome.Refusal($"there is no member's data in {given.DataDirectory}");
        var replacement = new DataReplacement(call, given) { IsRecovery = true };
        return replacement.RunOnOwnData(replace =>
        {
            if (TakeoverFiles.Find(files, given) == DirectoryOwner.Etcd)
                throw Outcome.Refusal(
                    $"{given.DataDirectory} has the data of etcd; to continue with it alone, start kvstore once with --force-new-cluster"
                );
            var own = TakeoverFiles.InUse(files, given);
            if (!MemberData.HasLog(files, own))
                throw Outcome.Refusal($"there is no member's data in {given.DataDirectory}");
            using var scratch = new ScratchDirectory(given);
            var changes = Outcome.IsDryRun(call)
                ? null
                : replacement.WaitingChanges.ObserveReplay(scratch.Directories, () =>
                    call.Environment.Time.GetUtcNow().UtcDateTime
                );
            using var data = call.Progress.While(
                () => Open(files, own, changes),
                static () => "reading the member's keys and log"
            );
            call.Errors.Write(GoText.Of(Describe(data)));
            if (File.Exists(given.DiffersMarker))
                call.Errors.Write(
                    "warning: the leader found that this member's data differs from the voters', so it may be wrong; prefer another member or a backup\n"
                );
            if (data.IsUnusedRestore)
                return Outcome.Unchanged($"{given.DataDirectory} is already a new cluster of one; start the member");
            var revision = NewRevision(data.Revision, bump, call.Environment.Time);
            RefuseIfOthersServe(call, data, settings);
            if (RecoverySpace.Lack(files, given, data.Store.Sizes.TotalBytes) is { } lack)
                ReportLackOfSpace(call, lack);
            return replace(data.Plan, revision, store =>
            {
                var total = GoNumbers.Size((ulong)data.Store.Sizes.TotalBytes);
                call.Progress.While(
                    () => data.Fill(store, revision, call.Stopping.ThrowIfCancellationRequested),
                    () => $"{GoNumbers.Size((ulong)store.Sizes.TotalBytes)} of about {total} copied"
                );
                replacement.WaitingChanges.MarkAsContinued(store, data);
            });
        });
    }

    private static void RefuseIfOthersServe(Invocation call, RecoveredData data, MemberSettings? settings)
    {
        var others = data.Members.Where(member => member.Id != data.Self.Id);
        var answers = new FormerMembers(call, data.Cluster, settings).AskAsync(others).GetAwaiter().GetResult();
        var serving = answers.Where(static answer => answer.WhyNotServing is null).ToList();
        if (serving.Count == 0)
        {
            foreach (var (member, why) in answers)
                call.Errors.Write(GoText.Of(Describe(member, why!)));
            return;
        }

        var fact =
            $"the cluster still serves, at {string.Join(", ", serving.Select(static answer => NameOf(answer.Member)))}";
        if (!call.Line.GetValue(_force))
            throw Outcome.Refusal(
                $"{fact}, so a recovery would make a second cluster; start this member again, or stop the others first, or use --force"
            );
        call.Errors.Write(
            GoText.Of($"warning: {fact}; there will be two clusters, and each will lack the other's writes\n")
        );
    }

    private static void ReportLackOfSpace(Invocation call, string lack)
    {
        if (!Outcome.IsDryRun(call) && !call.Line.GetValue(_force))
            throw Outcome.Refusal($"{lack}; add space, but delete none of the member's data, or try it with --force");
        call.Errors.Write(GoText.Of($"warning: {lack}\n"));
    }

    private static NodeOptions GivenDirectories(Invocation call)
    {
        var given = DataDirectory.Options(call.Line);
        var options = new NodeOptions { DataDirectory = Path.TrimEndingDirectorySeparator(given.DataDirectory) };
        if (call.Line.GetRequiredValue(DataDirectory.WalFlag).Length == 0)
            return options;
        return options with { WalDirectory = Path.TrimEndingDirectorySeparator(given.WalDirectory) };
    }

    /// <summary>The settings of the member on this machine. Null if flags name its directories instead.</summary>
    private static MemberSettings? Settings(Invocation call)
    {
        if (call.Line.GetRequiredValue(DataDirectory.Flag).Length > 0)
            return null;
        if (call.Line.GetRequiredValue(DataDirectory.WalFlag).Length > 0)
            throw new CtlException(ExitCode.BadArguments, "--wal-dir needs --data-dir");
        var path = Path.GetFullPath(
            Path.Combine(GoText.ToUnicode(call.Line.GetRequiredValue(MemberMachineCommands.Directory)), "kvstore.env")
        );
        if (!File.Exists(path))
            throw Outcome.Refusal($"cannot read {path}; use sudo, or name the member's directory with --data-dir");
        var settings = new MemberSettings(EnvironmentFile.Read(path));
        return settings["ETCD_CONFIG_FILE"] is { } other
            ? throw Outcome.Refusal(
                $"the member's settings are in {other}; name its directories with --data-dir and --wal-dir"
            )
            : settings;
    }

    /// <summary>The value of --bump-revision. Null: derive the revision from the clock.</summary>
    private static long? GivenBump(ParseResult flags)
    {
        if (flags.GetRequiredValue(_bump) is not { Length: > 0 } text)
            return null;
        return GoNumbers.TryParseUnsigned(text, out var number, out var error)
            ? number
            : throw new CtlException(
                ExitCode.BadArguments,
                $"invalid argument {GoText.Quote(text)} for \"--bump-revision\" flag: {error}"
            );
    }

    /// <summary>Reads the member's data and applies its log, all in memory.</summary>
    private static RecoveredData Open(OsFileSystem files, NodeOptions own, IChangeObserver? changes)
    {
        try
        {
            return RecoveredData.Open(
                new UnwrittenFiles(files),
                new UnwrittenStores(RocksOrderedStore.OpenForReading),
                own,
                changes
            );
        }
        catch (StorageException failed)
        {
            var message = failed.Failure == StorageFailure.Corrupt ? Remedies.AddedTo(failed.Message) : failed.Message;
            throw Outcome.Refusal(
                message.Replace(
                    Remedies.Rejoin,
                    "recover another member, or restore a backup",
                    StringComparison.Ordinal
                )
            );
        }
    }

    private static Revision NewRevision(Revision present, long? given, TimeProvider time)
    {
        var bump = given ?? ArchiveRestore.BumpAbove(present, present, time.GetUtcNow().UtcDateTime);
        return bump >= 0 && bump <= StoredRevisions.RevisionMax.Value - present.Value
            ? new Revision(present.Value + bump)
            : throw Outcome.Refusal("the revision cannot be raised that far; use a smaller --bump-revision");
    }

    private static string NameOf(StateMachine.Member member) =>
        member.Name.Length > 0 ? member.Name : member.Id.ToString();

    private static string Describe(StateMachine.Member member, FormerMembers.Reason reason) =>
        reason.IsTlsFailure
            ? $"warning: {NameOf(member)} may still serve, but TLS prevents asking it ({TopText.Escaped(reason.Text)}); make sure that it is stopped\n"
            : $"not serving:   {NameOf(member)} ({TopText.Escaped(reason.Text)})\n";

    private static string Describe(RecoveredData data)
    {
        var others = data.Members.Where(member => member.Id != data.Self.Id).Select(NameOf).ToList();
        var text =
            $"member:        {data.Self.Name} ({data.Self.Id}) of cluster {data.Cluster}, at {string.Join(',', data.Self.PeerUrls)}\n"
            + $"other members: {(others.Count > 0 ? string.Join(", ", others) : "none")}\n"
            + $"last entry:    term {data.Last.Term}, index {data.Last.Index}\n"
            + $"revision:      {data.Revision}\n"
            + (
                data.HaveOthersAMajority
                    ? "warning: the other voters are a majority, and may have later writes; if they run, or start again with their old data or settings, they form a second cluster\n"
                    : ""
            );
        return StateMachine.AlarmTable.Names(data.Alarms, data.Self.Id)
            ? text
                + "warning: the alarm CORRUPT names this member, so its data may be wrong; prefer another member or a backup\n"
            : text;
    }
}
