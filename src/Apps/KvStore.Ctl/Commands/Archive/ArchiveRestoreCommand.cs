using KvStore.Archive;
using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// Creates a member's data directory, or a snapshot, from one point in time of the backup archive. Standard output gets
/// only the flags that restore the other members to the same state, so that a script can pass them on.
/// </summary>
internal sealed class ArchiveRestoreCommand(Invocation call, OpenedArchive archive, long? givenBump)
{
    private const int PieceBytes = 1 << 20;

    private readonly ArchiveReplay _replay = archive.Replay(archive.Moment());
    private long _bump;

    private static Flag<string> BumpRevisionFlag =>
        Flag.Text(
            "--bump-revision",
            "",
            "How much to increase the revision; 0: not at all (above all that clients can have seen if none given)"
        );
    private static Flag<bool> MarkCompactedFlag =>
        Flag.Boolean("--mark-compacted", "Not needed: an increased revision is always marked as compacted");
    private static Flag<bool> SkipHashCheckFlag =>
        Flag.Boolean("--skip-hash-check", "Has no effect: the hashes of an archive are always checked");
    private static Flag<string> ToSnapshotFlag =>
        Flag.Text("--to-snapshot", "", "Write a snapshot in etcd's format to this file, instead of a data directory");

    public static CtlCommand Definition { get; } =
        new(
            "restore",
            "Restores an archived moment to the data directory of a new cluster, or to a snapshot",
            "[<url>]"
        )
        {
            Example = "file:///srv/archive --rev 1200 --to-snapshot restored.db",
            Flags = () =>
                [
                    .. OpenedArchive.Flags,
                    BumpRevisionFlag,
                    .. RestoreTarget.Flags,
                    RestoreTarget.MemoryMapFlag,
                    MarkCompactedFlag,
                    SkipHashCheckFlag,
                    .. OpenedArchive.MomentFlags,
                    ToSnapshotFlag,
                ],
            NeedsCluster = false,
            Formats = Formats.Ignored,
            Needs = Needs.Store,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var flags = call.Line;
        var bump = GivenBump(flags);
        Func<ArchiveRestoreCommand, string> restore;
        if (flags.IsGiven(ToSnapshotFlag))
        {
            var file = SnapshotPath(flags);
            restore = command => command.ToSnapshot(file);
        }
        else
        {
            var target = new RestoreTarget(call);
            var plan = await FoundingFlags.PlanAsync(target, call.Environment.Time, call.Stopping);
            if (target.Replaces)
            {
                var replacement = new DataReplacement(call, target.Directories);
                await Outcome.ReportAsync(call, () =>
                    OpenedArchive.WithAsync(call, 1, ArchiveUse.Restore, archive =>
                        new ArchiveRestoreCommand(call, archive, bump).Replace(replacement, plan)
                    )
                );
                return;
            }

            var directory = new NewDataDirectory(call, target);
            restore = command => command.ToDirectory(plan, directory, target.Directories);
        }

        var (done, same) = await OpenedArchive.WithAsync(call, 1, ArchiveUse.Restore, archive =>
        {
            var command = new ArchiveRestoreCommand(call, archive, bump);
            return (restore(command), command.SameFlags());
        });
        call.Errors.Write(done + "\n");
        if (flags.IsGiven(ToSnapshotFlag))
            return;
        call.Errors.Write("restore the other members with these flags, in place of a time or a revision:\n");
        call.Errors.Flush();
        call.Output.Write(same + "\n");
    }

    private static long? GivenBump(ParseResult flags)
    {
        long? bump = null;
        if (flags.IsGiven(BumpRevisionFlag))
        {
            var text = flags.Value(BumpRevisionFlag);
            bump = GoNumbers.TryParseUnsigned(text, out var number, out var error)
                ? number
                : throw CtlException.BadArguments(
                    $"invalid argument {GoText.Quote(text)} for \"--bump-revision\" flag: {error}"
                );
        }

        return flags.IsGiven(MarkCompactedFlag) && flags.Value(MarkCompactedFlag) == (bump == 0)
            ? throw CtlException.BadArguments(
                "an increased revision is always marked as compacted, and no other; leave out --mark-compacted"
            )
            : bump;
    }

    private static string SnapshotPath(ParseResult flags)
    {
        if (RestoreTarget.Flags.FirstOrDefault(flags.IsGiven) is { } other)
            throw CtlException.Conflict("--to-snapshot", other.Name);
        var given = flags.Value(ToSnapshotFlag);
        if (given.Length == 0)
            throw CtlException.BadArguments("--to-snapshot needs the name of a file");
        var path = Path.GetFullPath(GoText.ToFilePath(given));
        if (OutputFiles.IsStream(path))
            return path;
        // A run that was killed after it had renamed the file has left its store, too.
        WorkDirectory.DeleteAbandoned(WorkNames.Beside(path));
        if (Path.Exists(path))
            throw CtlException.Failure($"{GoText.Quote(given)} exists; choose another name for the snapshot");
        return Directory.Exists(Path.GetDirectoryName(path))
            ? path
            : throw CtlException.Failure($"open {given}: no such file or directory");
    }

    private static RocksOrderedStoreProvider Stores() => new(new RocksStoreOptions());

    private string SameFlags() => SameFlags(_replay.Reached.Index.Value, _bump);

    private string SameFlags(ulong index, long bump) =>
        FormattableString.Invariant(
            $"--history {ArchiveNames.Folder(archive.Reader.History)} --to-index {index} --bump-revision {bump}"
        );

    /// <summary>
    /// Restores over a member's existing data. A run counts as a repeat of an earlier one only if it is given the
    /// --to-index and --bump-revision that the earlier run printed.
    /// </summary>
    private Outcome Replace(DataReplacement replacement, BootstrapPlan plan)
    {
        var same =
            givenBump > 0 && call.IsGiven(OpenedArchive.ToIndexFlag)
                ? SameFlags((ulong)call.Value(OpenedArchive.ToIndexFlag), givenBump.Value)
                : null;
        RestoredData Data(Revision revision)
        {
            WarnOfLaterWrites(replacement.WaitingChanges);
            return new RestoredData(revision, _bump > 0 ? SameFlags() : null);
        }

        var outcome = replacement.Run(plan, same, () => Data(Verify()), store => Data(Fill(store)));
        call.Output.Write((same ?? SameFlags()) + "\n");
        return outcome;
    }

    /// <summary>
    /// Warns if the archive's last state is restored over a member that has later writes. An operator who chooses an
    /// earlier moment gives those up on purpose.
    /// </summary>
    private void WarnOfLaterWrites(QueueHandover waiting)
    {
        var restored = _replay.Reached.Revision;
        if (restored < _replay.SpanEnd.Revision)
            return;
        try
        {
            var queued = waiting.HighestRevision(archive.Reader.History);
            if (queued > restored)
                call.Errors.Write(
                    $"warning: this restore ends at revision {restored}, but the member's old data has writes up to revision {queued} at least; "
                        + "to keep them, start no restored member, put the old folder `member` back, and run `kvctl member recover`\n"
                );
        }
        catch (StorageException failed)
        {
            call.Errors.Write(GoText.Of($"warning: the member's old data may have later writes: {failed.Message}\n"));
        }
    }

    private Revision Verify()
    {
        var highest = HighestRevision();
        _replay.Run(static _ => { }, static _ => { });
        return new Revision(_replay.Reached.Revision.Value + ChooseBump(highest, _replay.Reached));
    }

    private string ToDirectory(BootstrapPlan plan, NewDataDirectory directory, NodeOptions options)
    {
        var revision = directory.Restore(plan, Fill);
        return $"{Restored(revision)} to {GoText.Of(options.DataDirectory)}: member {plan.Self} of cluster {plan.Cluster}";
    }

    /// <summary>
    /// Writes a snapshot file. The state is first built in a temporary store beside it, because a snapshot is written
    /// in key order. For a pipe or a device, that store is in the folder for temporary files.
    /// </summary>
    private string ToSnapshot(string path)
    {
        var isStream = OutputFiles.IsStream(path);
        using var work = WorkDirectory.Create(isStream ? WorkNames.InTempFolder("restore") : WorkNames.Beside(path));
        using var store = Stores().Open(work.Path + "/store");
        var revision = Fill(store);
        ArchiveRestore.MarkAsSnapshot(store, _replay.Reached);
        var image = SnapshotImage.Of(store, () => !call.Stopping.IsCancellationRequested)
            ?? throw new OperationCanceledException();
        var whole = isStream ? work.Path + "/snapshot" : path;
        try
        {
            var part = work.Path + "/part";
            WholeFile.WriteAsync(whole, part, file => WriteAsync(image, file), call.Stopping).GetAwaiter().GetResult();
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw Outcome.Refusal(failed.Message);
        }

        if (isStream)
            NamedStream.CopyAsync(whole, path, call.Stopping).GetAwaiter().GetResult();
        return $"{Restored(revision)} to the snapshot {GoText.Of(path)}";
    }

    /// <summary>Completes on the calling thread, which owns the image's store.</summary>
    private Task<long> WriteAsync(SnapshotImage image, FileStream file)
    {
        var written = 0L;
        archive.ShowProgress(() =>
            $"{GoNumbers.Size((ulong)Volatile.Read(ref written))} of {GoNumbers.Size((ulong)image.TotalBytes)} written"
        );
        foreach (var piece in image.Pieces(PieceBytes))
        {
            call.Stopping.ThrowIfCancellationRequested();
            file.Write(piece.Span);
            OutputFiles.BeginWriteBack(file);
            Interlocked.Add(ref written, piece.Length);
        }

        return Task.FromResult(written);
    }

    private Revision Fill(IOrderedStore store)
    {
        var highest = HighestRevision();
        return ArchiveRestore.Run(
            _replay,
            store,
            reached =>
            {
                archive.ShowProgress(static () => "removing compacted versions");
                return ChooseBump(highest, reached);
            },
            call.Stopping.ThrowIfCancellationRequested
        );
    }

    /// <summary>
    /// The highest revision in any of the archive's histories (timelines). All count, because clients may have seen the
    /// revisions of a cluster that was restored earlier. Zero if --bump-revision is given.
    /// </summary>
    private Revision HighestRevision() =>
        givenBump is null
            ? archive.Histories.Max(history => ArchiveSpans.HighestRevision(archive.ReaderOf(history)))
            : Revision.Zero;

    private long ChooseBump(Revision highest, ArchivePosition reached)
    {
        var known = highest > reached.Revision ? highest : reached.Revision;
        var raised = RestoreClock.RevisionAbove(known, call.Environment.Time.GetUtcNow());
        _bump = givenBump ?? (raised.Value - reached.Revision.Value);
        return _bump;
    }

    private string Restored(Revision revision) =>
        $"restored {_replay.Reached}" + (_bump == 0 ? "" : $" as revision {revision}");
}
