using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// Prints the hash of a snapshot or of a stopped member's store, to compare it with running members (`endpoint
/// hashkv`).
/// </summary>
internal static class HashKvCommand
{
    private static Flag<long> RevisionFlag =>
        Flag.Integer("--rev", "0", "maximum revision to hash (default: latest revision)");

    public static CtlCommand Definition { get; } =
        new("hashkv", "Prints the KV history hash of a given file or data directory", "<filename> | --data-dir {dir}")
        {
            Example = "backup.db",
            Flags = () => [DataDirectory.Flag, RevisionFlag, DataDirectory.Timeout, DataDirectory.WalFlag],
            NeedsCluster = false,
            Effect = Effect.Reads,
            Needs = Needs.Store,
            IsOfEtcdutl = true,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var isDirectory = call.IsGiven(DataDirectory.Flag);
        if (call.Arguments.Count != (isDirectory ? 0 : 1))
            throw new CtlException(
                ExitCode.Error,
                $"accepts {(isDirectory ? 0 : 1)} arg(s), received {call.Arguments.Count}"
            )
            {
                UsageOf = call.Command,
            };
        // As for a running member, a negative revision means the latest.
        var revision = new Revision(Math.Max(call.Value(RevisionFlag), 0));
        try
        {
            call.Printer.SnapshotHash(isDirectory ? await OfDirectoryAsync(call, revision) : OfFile(call, revision));
        }
        catch (StorageException refused)
        {
            throw CtlException.Failure(GoText.Of(refused.Message));
        }
    }

    private static Task<SnapshotHash> OfDirectoryAsync(Invocation call, Revision revision) =>
        DataDirectory.WithAsync(call, (files, stores, options) =>
            StoppedMember.Read(files, stores, options, store => OfStore(call, store, revision))
        );

    private static SnapshotHash OfFile(Invocation call, Revision revision)
    {
        // Import the snapshot into a temporary store: the file contains all revisions, but the hash covers only live
        // data.
        using var work = WorkDirectory.Create(WorkNames.InTempFolder("hashkv"));
        return SnapshotReading.With(call, call.Arguments[0], "stat", (source, file) =>
        {
            using var store = new RocksOrderedStoreProvider(new RocksStoreOptions()).Open(work.Path + "/db");
            call.Progress.While(() => SnapshotRestore.Fill(store, source, bump: 0), file.Progress);
            return OfStore(call, store, revision);
        });
    }

    private static SnapshotHash OfStore(Invocation call, IOrderedStore store, Revision revision)
    {
        var hashed = 0L;
        return call.Progress.While(
            () => SnapshotHash.Of(store, revision, call.Counting(count => Volatile.Write(ref hashed, count))),
            () => $"versions hashed: {Rows.Number(Volatile.Read(ref hashed))}"
        );
    }
}
