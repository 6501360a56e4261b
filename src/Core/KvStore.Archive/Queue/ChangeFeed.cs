using System.Buffers.Binary;
using System.Threading;
using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.StateMachine;

namespace KvStore.Archive;

/// <summary>
/// Turns applied entries into changes, and queues them for the <see cref="ArchiveWriter"/>. Every member does this, so
/// that any can take over. It is the only part of the archive that runs on the Apply lane.
/// </summary>
/// <remarks>
/// Many entries change nothing, so a member cannot tell from its applied index whether the archive lacks something.
/// Each batch therefore stores the last change: <c>marchived</c> → applied index, index and mark of that change. After
/// a run without an archive the applied index differs, and the record does not count.
/// </remarks>
/// <param name="options">The size of the queue.</param>
/// <param name="directory">The place of its files.</param>
/// <param name="wallClock">The date and time in UTC. Any thread.</param>
public sealed class ChangeFeed(ArchiveOptions options, QueueDirectory directory, Func<DateTime> wallClock)
    : IChangeObserver
{
    private const int StoredBytes = 3 * sizeof(ulong);

    /// <summary>
    /// 2^64 divided by the golden ratio. The high half of a product with it depends on all bits of the other factor.
    /// </summary>
    private const ulong Scatter = 0x9E3779B97F4A7C15;

    private readonly ByteWriter _results = new();
    private ChangePoint _last;
    private TermEnds _terms = new(default, []);
    private TermEnds? _storedTerms;
    private ulong _history;
    private ulong _storedHistory;
    private volatile HistoryNote? _branch;
    private HistoryNote? _storedBranch;
    private bool _isBranchAsked;
    private volatile HistoryNote? _place;
    private HistoryNote? _storedPlace;
    private volatile FeedHead _head = FeedHead.None;
    private volatile bool _hasQueueThread;
    private volatile QueueNeeds _needs = new() { StoreFileBytes = static () => 0 };
    private volatile Opening _opened = new(new ArchiveLineage(0, 0, Revision.Zero), Revision.Zero);

    /// <summary>The ID of the cluster's history. Nothing is archived while it is zero. Any thread.</summary>
    public ulong ClusterHistory
    {
        get => Volatile.Read(ref _history);
        set => Volatile.Write(ref _history, value);
    }

    /// <summary>
    /// The ID that the cluster archives under: that of its history, unless it has left that one to a copy. Any thread.
    /// </summary>
    public ulong History =>
        ClusterHistory is var cluster && _branch is { } branch && branch.History == cluster ? branch.Id : cluster;

    /// <summary>Asks for a step of the queue before its time. It must not block.</summary>
    public Action WakeQueue { get; set; } = static () => { };

    public long NowMicros => ArchiveTimes.ToMicros(wallClock());

    internal ArchiveOptions Options => options;

    internal ChangeQueue Queue { get; } = new(options, directory, wallClock);

    internal FeedHead Head => _head;

    internal DateTime WallTime => wallClock();

    private static ReadOnlySpan<byte> StoreKey => "marchived"u8;

    private static ReadOnlySpan<byte> BranchKey => "mbranch"u8;

    private static ReadOnlySpan<byte> PlaceKey => "mplace"u8;

    public void OnStore(IOrderedStore store, LogIndex applied, Revision current)
    {
        var stored = new ByteWriter(StoredBytes);
        (_last, _terms, _storedTerms) = (
            new ChangePoint(applied, 0, current),
            new TermEnds(MetaRecords.ReadConsistent(store).Term, []),
            null
        );
        if (
            store.TryGet(StoreKey, stored)
            && stored.WrittenSpan is { Length: StoredBytes } value
            && BinaryPrimitives.ReadUInt64BigEndian(value) == applied.Value
            && TermEnds.Load(store) is { } terms
        )
        {
            _terms = _storedTerms = terms;
            _last = new ChangePoint(
                new LogIndex(BinaryPrimitives.ReadUInt64BigEndian(value[8..])),
                BinaryPrimitives.ReadUInt64BigEndian(value[16..]),
                current
            );
        }

        _opened = new Opening(ArchiveLineage.Load(store), current);
        _storedHistory = _opened.Lineage.History;
        (_storedBranch, _storedPlace) = (HistoryNote.Load(store, BranchKey), HistoryNote.Load(store, PlaceKey));
        _branch = _storedBranch ?? _branch;
        _place ??= _storedPlace;
        _head = new FeedHead(_last, applied, _terms);
        if (_hasQueueThread)
            return;
        var storeFileBytes = store.Sizes.TotalBytes;
        _needs = new QueueNeeds { StoreFileBytes = () => storeFileBytes };
        StepQueueHere();
    }

    public void OnApplied(in LogEntry entry, StoreBatch.Reader rows, Revision revision)
    {
        _results.Clear(options.ObjectBytes);
        var isWhole = ArchivedChange.WriteResults(_results, ref rows, options.QueueBytes / 2);
        if (_results.WrittenCount == 0)
        {
            FollowBranch(entry);
            return;
        }

        var isCommand = CommandFields.TryRead(entry.Data.Span, out var command);
        Check.That(isCommand, "only a command changes keys, leases, users or limits");
        Check.That(
            entry.Index > _last.Index && revision >= _last.Revision,
            "changes come in the order of the log, and their revisions never fall"
        );
        ArchivedChange.WriteUser(_results, command.Caller);
        // Request IDs begin at a random number in each run of a member.
        var entryMark =
            (uint)(((command.Request.Value + entry.Term.Value + (entry.Index.Value << 24)) * Scatter) >> 32) | 1;
        var termMark = _last.TermMark;
        if (entry.Term != _terms.Current)
        {
            _terms = _terms.Begin(entry.Term, _last);
            termMark = entryMark;
        }
        var point = new ChangePoint(entry.Index, ((ulong)termMark << 32) | entryMark, revision);
        var change =
            command.Micros > 0
                ? new QueuedChange(_last, point, command.Micros, _results.WrittenCount, ChangeTraits.None)
                : new QueuedChange(_last, point, NowMicros, _results.WrittenCount, ChangeTraits.IsDatedLate);
        Enqueue(change, isWhole, rows);
        _last = point;
    }

    public void BeforeCommit(StoreBatch batch, LogIndex applied)
    {
        Span<byte> value = stackalloc byte[StoredBytes];
        BinaryPrimitives.WriteUInt64BigEndian(value, applied.Value);
        BinaryPrimitives.WriteUInt64BigEndian(value[8..], _last.Index.Value);
        BinaryPrimitives.WriteUInt64BigEndian(value[16..], _last.Mark);
        batch.Put(StoreKey, value);
        if (History is not 0 and var history && history != _storedHistory)
        {
            LineageOf(history).Put(batch);
            _storedHistory = history;
        }

        if (!ReferenceEquals(_terms, _storedTerms))
            (_storedTerms = _terms).Put(batch);
        if (_branch is { } branch && branch != _storedBranch)
            (_storedBranch = branch).Put(batch, BranchKey);
        if (_place is { } place && place != _storedPlace)
            (_storedPlace = place).Put(batch, PlaceKey);
        _head = new FeedHead(_last, applied, _terms);
    }

    /// <summary>The queue's thread only.</summary>
    internal void StepQueue(QueueNeeds needs)
    {
        _hasQueueThread = true;
        _needs = needs;
        Queue.Step(_head, needs);
    }

    /// <summary>A branch names no parent: nobody knows since when the old history has been the copy's.</summary>
    internal ArchiveLineage LineageOf(ulong history) =>
        history == _branch?.Id ? new ArchiveLineage(history, 0, Revision.Zero) : _opened.As(history);

    /// <summary>True if the history has had segments at this URL, in this run or an earlier one. Any thread.</summary>
    internal bool WasArchivedHere(ulong history) =>
        new HistoryNote(history, options.UrlHash) is var here && (_place == here || directory.HasPlace(here));

    /// <summary>
    /// The next batch stores that, and snapshots pass it on. A file covers the time until the store is flushed. The
    /// writer's thread only.
    /// </summary>
    internal void NoteArchivedHere(ulong history)
    {
        var here = new HistoryNote(history, options.UrlHash);
        if (_place != here)
            directory.TryAddPlace(_place = here);
    }

    /// <summary>True if a member has asked for the cluster's branch since the last call. Any thread.</summary>
    internal bool TakeBranchQuestion() => Interlocked.Exchange(ref _isBranchAsked, false);

    private void Enqueue(in QueuedChange change, bool isWhole, StoreBatch.Reader laterRows)
    {
        // A start, or a member that catches up, applies faster than any client writes. A write to a file is then better
        // than a gap.
        if (!Queue.Ring.HasRoomFor(change.Bytes) && Queue.RoomBytes >= change.Bytes)
            StepQueueHere();
        if (isWhole)
            Queue.Ring.TryAdd(change, _results.WrittenSpan);
        else if (
            Queue.Ring.HasRoomFor(QueuedChange.HeadBytes)
            && LargeChange.TryWrite(directory, change, _results, laterRows, Queue.RoomBytes) is { } large
        )
            Queue.Ring.TryAdd(large with { Flags = ChangeTraits.HasOwnFile }, []);
        // During an outage, a kill must not find a change in the flushed store that is not in the files.
        if (_needs.IsBehind || Queue.Ring.UsedBytes > options.QueueBytes / 8)
            WakeQueue();
    }

    private void StepQueueHere() => Queue.Step(_head, _needs with { Syncs = false });

    private void FollowBranch(in LogEntry entry)
    {
        if (
            entry.Kind != LogEntryKind.Command
            || !CommandFields.TryRead(entry.Data.Span, out var command)
            || command.Kind != CommandKind.MemberAttributes
        )
            return;
        try
        {
            var branch = MemberAttributes.Parser.ParseFrom(command.Operation).ArchiveBranch;
            if (branch is { History: 0 })
                Volatile.Write(ref _isBranchAsked, true);
            else if (branch is not null && (branch.IndexMax == 0 || entry.Index.Value <= branch.IndexMax))
                _branch = new HistoryNote(branch.ClusterHistory, branch.History);
        }
        catch (InvalidProtocolBufferException)
        {
            // The applier has refused the command, too.
        }
    }

    private sealed record Opening(ArchiveLineage Lineage, Revision Revision)
    {
        public ArchiveLineage As(ulong history) => Lineage.ContinuedAs(history, Revision);
    }
}

/// <summary>The feed after a batch: its last change, its last entry, and its earlier terms.</summary>
internal sealed record FeedHead(ChangePoint Last, LogIndex Applied, TermEnds Terms)
{
    public static readonly FeedHead None = new(default, LogIndex.Zero, new TermEnds(default, []));
}
