using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.EtcdFormat;

/// <summary>
/// The data directory of an etcd member, and its conversion (ADR 0040). The database becomes the store. Term, vote and
/// the later entries become the log, at the same indexes. So to raft, the converted member is the same member after a
/// restart.
/// </summary>
/// <remarks>
/// etcd's files are only read. <see cref="TakeoverFiles"/> says where the result goes, and when it becomes the member's
/// data.
/// </remarks>
public sealed class EtcdDirectory
{
    /// <summary>
    /// How often the files of a running etcd are read before giving up (a guess). Few attempts collide with a change,
    /// because etcd begins a segment every 64 MB, and deletes files every 30 s.
    /// </summary>
    private const int AttemptsMax = 8;

    private readonly IFileSystem _files;
    private readonly NodeOptions _etcd;
    private readonly EtcdDatabase _database;

    private EtcdDirectory(IFileSystem files, NodeOptions etcd, EtcdDatabase database, EtcdLog log)
    {
        _files = files;
        _etcd = etcd;
        _database = database;
        Identity = log.Identity;
        Members = EtcdMembers.Find(files, etcd, database, log);
        var tail = new List<LogEntry>();
        foreach (var entry in log.Entries)
        {
            if (entry.Index > database.Index)
                tail.Add(EtcdRequests.Translate(entry, etcd));
        }

        Tail = tail;
        // Raise the hard state to match the log and the database. It may lag, because etcd writes entries before the
        // hard state, and may apply entries before writing either. A raised term gets no vote: etcd cannot have voted
        // in a term that it has not written.
        var lastTerm = tail.Count > 0 ? tail[^1].Term : database.Term;
        var state = log.HardState;
        if (state.Term < lastTerm)
            state = state with { Term = lastTerm, Vote = MemberId.None };
        HardState = state with { Commit = LogIndex.Max(state.Commit, database.Index) };
        Check.That(tail.Count == 0 || tail[0].Index == Applied.Next, "the converted log continues etcd's database");
        Check.That(HardState.Commit <= Applied + (ulong)tail.Count, "the converted member has every committed entry");
        Check.That(
            HardState.Term > log.HardState.Term || HardState.Vote == log.HardState.Vote,
            "a vote is kept for its term"
        );
    }

    public WalIdentity Identity { get; }

    /// <summary>etcd's cluster version: major and minor.</summary>
    public Version Version => _database.Version;

    /// <summary>The size of etcd's database, including free pages.</summary>
    public long DatabaseBytes => _database.Bytes;

    /// <summary>The last entry in etcd's database.</summary>
    public LogIndex Applied => _database.Index;

    /// <summary>The members at <see cref="Applied"/>.</summary>
    public MemberTable Members { get; }

    public HardState HardState { get; }

    /// <summary>The entries after <see cref="Applied"/>, translated to KvStore's format.</summary>
    public IReadOnlyList<LogEntry> Tail { get; }

    /// <summary>
    /// The most free space that a conversion needs: the database's size plus a fifth (measured with small keys), and
    /// one log segment.
    /// </summary>
    public static long SpaceFor(long databaseBytes) =>
        databaseBytes + (databaseBytes / 5) + new WalOptions().SegmentBytes;

    /// <summary>Takes the two locks that a running etcd holds. An etcd that starts meanwhile waits for them.</summary>
    /// <exception cref="StorageException">
    /// <see cref="StorageFailure.Locked"/>: another process uses the directory.
    /// </exception>
    public static IDisposable Hold(IFileSystem files, NodeOptions etcd) => Explained(etcd, () =>
        {
            var database = files.Lock(TakeoverFiles.DatabaseOf(etcd));
            try
            {
                // Lock the log too, because etcd briefly releases the database's lock when it replaces the database.
                return new Locks(database, files.LockContents(EtcdLog.Segments(files, etcd.WalDirectory)[^1]));
            }
            catch
            {
                database.Dispose();
                throw;
            }
        });

    /// <summary>
    /// Reads and checks the log, the members and the version. Changes nothing. <paramref name="etcd"/> has etcd's
    /// directories, election timeout and limit on learners.
    /// </summary>
    /// <exception cref="StorageException">The directory cannot be converted. The message has the remedy.</exception>
    public static EtcdDirectory Read(IFileSystem files, NodeOptions etcd) =>
        Explained(etcd, () => Read(files, etcd, isInUse: false));

    /// <summary>
    /// Reads all that a conversion reads, including every record of the database, and writes nothing. etcd may run
    /// meanwhile. <paramref name="onRead"/> gets the bytes of records that were read so far.
    /// </summary>
    /// <exception cref="StorageException">The directory cannot be converted. The message has the remedy.</exception>
    public static EtcdDirectory Verify(IFileSystem files, NodeOptions etcd, Action<long>? onRead = null)
    {
        try
        {
            using var held = Hold(files, etcd);
            return Explained(etcd, () => ReadAll(files, etcd, isInUse: false, onRead));
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Locked)
        {
            return Explained(etcd, () => ReadAllInUse(files, etcd, onRead));
        }
    }

    /// <summary>
    /// The members that must have data, because they have started or were restored from a snapshot with keys. Any other
    /// member may still begin with an empty directory.
    /// </summary>
    /// <param name="revision">The result of <see cref="Convert"/>.</param>
    public List<MemberId> MembersWithData(Revision revision)
    {
        var isRestored = _database.Term == FoundingLog.Term && revision.Value > 1;
        var members = new List<MemberId>();
        foreach (var member in Members.Members)
        {
            // Client URLs show that a member has started. A name does not, because founding members have one from the
            // beginning.
            if (member.ClientUrls.Count > 0 || isRestored)
                members.Add(member.Id);
        }

        return members;
    }

    /// <summary>
    /// Writes the log and the store to <see cref="TakeoverFiles.Converted"/>, in place of an earlier attempt. They are
    /// durable when this returns. After a failure they are removed.
    /// </summary>
    /// <param name="stores">Creates the store.</param>
    /// <param name="onWritten">
    /// Called with the bytes that were written to the store so far. May throw, to end the conversion.
    /// </param>
    /// <returns>The revision of the store.</returns>
    public Revision Convert(IOrderedStoreProvider stores, Action<long> onWritten) =>
        Explained(
            _etcd,
            () =>
            {
                Check.That(
                    TakeoverFiles.Find(_files, _etcd) == DirectoryOwner.Etcd,
                    "a member that has voted or appended is never converted again"
                );
                var own = TakeoverFiles.Converted(_etcd);
                try
                {
                    Remove(own);
                    MemberDirectories.Make(_files, own);
                    _files.SyncDirectory(_etcd.StoreDirectory);
                    WriteLog(own);
                    return WriteStore(stores, own, onWritten);
                }
                catch (Exception failed) when (failed is StorageException or OperationCanceledException)
                {
                    // Free the space, which etcd needs if the operator goes back to it.
                    Remove(own);
                    throw;
                }
            },
            DatabaseBytes
        );

    private static EtcdDirectory Read(IFileSystem files, NodeOptions etcd, bool isInUse)
    {
        var database = EtcdDatabase.Read(files, TakeoverFiles.DatabaseOf(etcd), isInUse);
        var applied = database.Index;
        var log = EtcdLog.Read(files, etcd.WalDirectory, applied, (index, data) =>
            index > applied || EtcdRequests.IsAboutMembersOrV2(data)
        );
        // etcd took a snapshot while its log was being read. It saves its database before a snapshot, so read the
        // database again.
        if (isInUse && log.Snapshot.Index > applied)
            database = EtcdDatabase.Read(files, database.Path, isInUse);
        if (log.Snapshot.Index > database.Index)
            database = Received(files, etcd, log.Snapshot.Index, isInUse);
        RefuseVersion(database, log);
        if (log.TermAt(database.Index) is { } term && term != database.Term)
            throw EtcdRefusals.Unsettled(
                $"entry {database.Index} has term {database.Term} in its database, but term {term} in its log"
            );
        return new EtcdDirectory(files, etcd, database, log);
    }

    private static EtcdDirectory ReadAll(IFileSystem files, NodeOptions etcd, bool isInUse, Action<long>? onRead)
    {
        var directory = Read(files, etcd, isInUse);
        var read = 0L;
        directory.Import(batch =>
        {
            read += batch.Length;
            onRead?.Invoke(read);
        });
        return directory;
    }

    /// <summary>
    /// Reads the files of a running etcd, with retries. A write in progress, or a file that etcd shortens or deletes,
    /// looks like damage; only real damage gives the same error twice.
    /// </summary>
    private static EtcdDirectory ReadAllInUse(IFileSystem files, NodeOptions etcd, Action<long>? onRead)
    {
        var last = "";
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            try
            {
                return ReadAll(files, etcd, isInUse: true, onRead);
            }
            catch (StorageException failed) when (failed.Message != last)
            {
                last = failed.Message;
            }
        }

        throw new StorageException(
            StorageFailure.Io,
            $"etcd changed its files whenever they were read ({last}); try again, or while this etcd is stopped"
        );
    }

    /// <summary>Reads the database of a snapshot that etcd had received, but not installed before it stopped.</summary>
    private static EtcdDatabase Received(IFileSystem files, NodeOptions etcd, LogIndex index, bool isInUse)
    {
        var path = $"{etcd.StoreDirectory}/{index.Value:x16}.snap.db";
        if (files.Exists(path) && EtcdDatabase.Read(files, path, isInUse) is var received && received.Index >= index)
            return received;
        throw EtcdRefusals.Damaged(
            $"its log starts after entry {index}, but neither its database nor {path} has that entry"
        );
    }

    private static void RefuseVersion(EtcdDatabase database, EtcdLog log)
    {
        if (database.Index == LogIndex.Zero)
            throw EtcdRefusals.Unsettled("etcd has not applied any entry yet");
        // Refuse data of etcd 3.4, which applies some entries without saving the applied index. Accept a directory that
        // a newer etcdutl has just restored, because it has no such entries.
        if (
            database.Term == Term.Zero
            || (database.Version == new Version(3, 4) && log.HardState.Term > FoundingLog.Term)
        )
            throw EtcdRefusals.TooOld();
        if (database.Version > new Version(3, 7))
            throw EtcdRefusals.TooNew(database.Version.ToString());
        if (database.IsDowngrading)
            throw EtcdRefusals.Downgrade();
    }

    private void Remove(NodeOptions own)
    {
        _files.DeleteDirectory(own.StoreDirectory);
        _files.DeleteDirectory(own.WalDirectory);
    }

    private void WriteLog(NodeOptions own)
    {
        using var log = WriteAheadLog.Open(
            _files,
            own.WalDirectory,
            own.Wal with
            {
                Identity = Identity,
            },
            NoTrace.Instance,
            out _
        );
        log.MarkSnapshot(_database.Index, _database.Term);
        log.Append(HardState, Tail);
        log.Sync();
    }

    private Revision WriteStore(IOrderedStoreProvider stores, NodeOptions own, Action<long> onWritten)
    {
        var catalog = StoreCatalog.Open(_files, stores, own.StoreDirectory);
        var (path, store) = catalog.BeginStore();
        var written = 0L;
        Revision revision;
        using (store)
        {
            revision = Import(batch =>
            {
                written += batch.Length;
                store.Write(batch);
                onWritten(written);
            });
            var last = new StoreBatch();
            Members.WriteAll(last);
            MetaRecords.PutConsistent(last, _database.Index, _database.Term);
            store.Write(last);
            store.Flush();
        }

        catalog.Adopt(path);
        return revision;
    }

    private Revision Import(Action<StoreBatch> write)
    {
        using var file = _files.OpenForReading(_database.Path);
        return SnapshotImport.Run(SnapshotSource.Open(file, _database.Path, _database.IsInUse), write, bump: 0);
    }

    /// <summary>
    /// Runs an action. A storage error gains the directory, and also the remedy if the failing code cannot know it.
    /// </summary>
    private static T Explained<T>(NodeOptions etcd, Func<T> act, long databaseBytes = 0)
    {
        try
        {
            return act();
        }
        catch (StorageException failed)
        {
            var remedy = failed.Failure switch
            {
                StorageFailure.Locked => "; etcd or another KvStore still runs on it: stop that process first",
                StorageFailure.Corrupt =>
                    "; remove this member from the cluster and add it again with an empty directory, or restore a snapshot",
                StorageFailure.NoSpace =>
                    $"; the conversion needs up to {SpaceFor(databaseBytes) / 1_000_000} MB: free that space, or start etcd again",
                _ => "",
            };
            throw new StorageException(
                failed.Failure,
                $"cannot take over etcd's data directory {etcd.DataDirectory}, and its files are unchanged: {failed.Message}{remedy}",
                failed
            );
        }
    }

    private sealed class Locks(IDisposable database, IDisposable log) : IDisposable
    {
        public void Dispose()
        {
            log.Dispose();
            database.Dispose();
        }
    }
}
