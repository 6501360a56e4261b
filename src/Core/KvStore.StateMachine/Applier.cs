using System.Collections.Immutable;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Snapshots;

namespace KvStore.StateMachine;

/// <summary>
/// The replicated state. Every member applies the same committed entries in log order and gets the same result, which
/// depends only on the state and the entry (M3). Time affects only the leader's lease clock, which is not part of the
/// state. Apply thread only.
/// </summary>
/// <remarks>
/// Invariants. A-1: entries are applied once, without a gap; entries at or below the consistent index are skipped. A-2:
/// index and term of the last entry are in the same store write as its changes (M1, M2). A-3: a refused command changes
/// only the consistent index, because everything that can refuse it is checked before its first write (M4, M5). A-4: a
/// command of an unknown kind stops the member, because skipping it would make the states differ (C14). A-5: an entry
/// with any other content is applied or refused, with the same result on every member. An exception here would stop all
/// members, and again after each restart.
/// a command's changes do not depend on its response, which this member may have no memory for
///   (<see cref="CommandResponse"/>).
/// </remarks>
public sealed class Applier
{
    private readonly MvccWriter _writer;
    private readonly KvApplier _keys;
    private readonly TxnApplier _txns;
    private readonly LeaseApplier _leases;
    private readonly AlarmApplier _alarms;
    private readonly ClusterApplier _cluster;
    private readonly AuthApplier _auth;
    private readonly LimitApplier _limits;
    private readonly SettingApplier _settings;
    private readonly CommandResponse _response;
    private readonly AppliedDigest _digest;
    private readonly bool _restartsDigest;
    private long _leasesGranted;
    private long _leasesRevoked;

    /// <summary>
    /// Loads leases, members, alarms, limits, settings and users from the store of <paramref name="keys"/>.
    /// </summary>
    public Applier(MvccStore keys, IOrderedStore store, ApplierOptions options, ITraceSink trace)
    {
        Check.That(options.ResponseBytesMax > 0, "ResponseBytesMax is positive");
        _writer = keys.Writer;
        State = new AppliedState(keys.ConsistentIndex, keys.ConsistentTerm);
        Committed = State;
        Leases = new Lessor(options.Leases);
        LeaseRecords.Load(store, _writer, Leases);
        _limits = new LimitApplier(_writer, store);
        _settings = new SettingApplier(_writer, store);
        _response = new CommandResponse(_writer, options);
        _keys = new KvApplier(_writer, Leases, _limits, _response);
        _txns = new TxnApplier(_writer, _keys, _limits, _response);
        _leases = new LeaseApplier(_writer, Leases, trace);
        _alarms = new AlarmApplier(_writer, AlarmTable.Load(store));
        _cluster = new ClusterApplier(_writer, store);
        _auth = new AuthApplier(_writer, store, options.Tokens);
        _digest = new AppliedDigest(_writer, store, State.Index);
        _restartsDigest = options.RestartsDigest;
    }

    /// <summary>The last applied entry, including the current batch.</summary>
    public AppliedState State { get; private set; }

    /// <summary>The last entry of the last committed batch. Views and the store show this state.</summary>
    public AppliedState Committed { get; private set; }

    public Lessor Leases { get; }

    public AlarmTable Alarms => _alarms.Table;

    public LimitTable Limits => _limits.Table;

    public SettingTable Settings => _settings.Table;

    public ClusterState Cluster => _cluster.State;

    /// <summary>Users and roles, including changes in the current batch.</summary>
    public AuthTable Auth => _auth.Table;

    /// <summary>
    /// The latest states captured for comparing members, oldest first. Empty after the store is opened.
    /// </summary>
    public ImmutableArray<StateMark> Marks { get; private set; } = [];

    /// <inheritdoc cref="AppliedDigest.Points"/>
    public ImmutableArray<DigestPoint> Digest => _digest.Points;

    /// <summary>The number of operations since the store was opened.</summary>
    public ApplyCounts Counts => new(_writer.Counts, _txns.Reads, _txns.Compound, _leasesGranted, _leasesRevoked);

    /// <summary>The size of the current batch in bytes. The caller must commit before it grows too large.</summary>
    public int BatchBytes => _writer.Batch.Length;

    /// <summary>The kind of the last applied entry; none if it was skipped or was not a command.</summary>
    public CommandKind LastCommand { get; private set; }

    /// <summary>
    /// Whether the comparisons succeeded, for the last transaction and each nested one, depth first. Valid until the
    /// next entry.
    /// </summary>
    public ReadOnlySpan<bool> LastBranches => _txns.LastBranches;

    /// <summary>The changes of keys in the current batch. Valid until the next entry.</summary>
    public ReadOnlySpan<KeyEvent> BatchEvents => _writer.BatchEvents;

    /// <summary>
    /// Applies one committed entry. If the reply to a membership entry has an error, raft must not make the change
    /// either. Nothing is durable or visible before <see cref="Commit"/>, so replies must be sent after it.
    /// </summary>
    public Reply Apply(in LogEntry entry, Instant now)
    {
        LastCommand = CommandKind.None;
        if (entry.Index <= State.Index)
            return new Reply { Skipped = true, Revision = _writer.Current };
        Check.That(entry.Index == State.Index.Next, "entries are applied without a gap");
        Check.That(entry.Term >= State.Term, "terms never decrease along the log");

        var earlierEvents = BatchEvents.Length;
        var reply = entry.Kind switch
        {
            LogEntryKind.Empty => new Reply { Revision = _writer.Current },
            LogEntryKind.Membership => ApplyMembership(entry),
            _ => ApplyCommand(entry, now),
        };
        _digest.Add(entry, BatchEvents[earlierEvents..]);
        State = new AppliedState(entry.Index, entry.Term);
        return reply;
    }

    /// <summary>Writes all changes since the last commit in one store write, and publishes the new state.</summary>
    public CommittedBatch Commit()
    {
        MetaRecords.PutConsistent(_writer.Batch, State.Index, State.Term);
        _digest.Save();
        var batch = _writer.Commit();
        Committed = State;
        _response.OnCommitted();
        return batch;
    }

    private Reply ApplyCommand(in LogEntry entry, Instant now)
    {
        Check.That(entry.Kind == LogEntryKind.Command, "a log entry has a known kind");
        if (!CommandFields.TryRead(entry.Data.Span, out var command) || command.Kind == CommandKind.None)
            return new Reply { Error = EtcdErrors.MalformedRequest, Revision = _writer.Current };
        LastCommand = command.Kind;

        _response.Begin(command.Request);
        var sweep = Revision.Zero;
        // Alarms apply to every caller. While an alarm is active, a command that it does not refuse still gets its
        // permission check (etcd #22386).
        var error = Alarms.Refusal(command)
            ?? _auth.Refusal(command, Leases)
            ?? Dispatch(command, entry.Index, now, ref sweep);
        var reply = new Reply
        {
            Request = command.Request,
            Error = error,
            Body = error is null ? _response.Take() : default,
            Revision = _writer.Current,
            AnswerAfterSweepOf = sweep,
        };
        return reply;
    }

    private EtcdError? Dispatch(in CommandFields command, LogIndex index, Instant now, ref Revision sweep)
    {
        switch (command.Kind)
        {
            case CommandKind.Put:
                return PutFields.TryRead(command.Operation, out var put)
                    ? _keys.ApplyPut(put)
                    : EtcdErrors.MalformedRequest;
            case CommandKind.DeleteRange:
                return DeleteRangeFields.TryRead(command.Operation, out var delete)
                    ? _keys.ApplyDeleteRange(delete)
                    : EtcdErrors.MalformedRequest;
            case CommandKind.Txn:
                return TxnFields.TryRead(command.Operation, out var txn)
                    ? _txns.Apply(txn)
                    : EtcdErrors.MalformedRequest;
            case CommandKind.Compaction:
                return ApplyCompaction(command.Operation, ref sweep);
            case CommandKind.LeaseGrant:
                return Counted(_leases.ApplyGrant(command.Operation, now, _response.Body), ref _leasesGranted);
            case CommandKind.LeaseRevoke:
                return Counted(
                    _leases.ApplyRevoke(command.Operation, expired: command.Request.IsNone),
                    ref _leasesRevoked
                );
            case CommandKind.LeaseCheckpoint:
                return _leases.ApplyCheckpoint(command.Operation);
            case CommandKind.Alarm:
                return _alarms.Apply(command.Operation, _response.Body);
            case CommandKind.LimitSet or CommandKind.LimitSetWithByteRate:
                return _limits.ApplySet(command.Kind, command.Operation, _response.Body);
            case CommandKind.LimitRemove:
                return _limits.ApplyRemove(command.Operation);
            case CommandKind.SettingChange:
                return _settings.Apply(command.Operation);
            case CommandKind.MemberAttributes
                when Protocol.Commands.MemberAttributes.Parser.TryParse(command.Operation, out var attributes):
                ApplyAttributes(attributes);
                return null;
            default:
                return AuthApplier.Handles(command.Kind)
                    ? _auth.Apply(command, index, _response.Body)
                    : _cluster.Apply(command);
        }
    }

    private void ApplyAttributes(Protocol.Commands.MemberAttributes attributes)
    {
        _cluster.ApplyAttributes(attributes);
        if (attributes.AuthAlignment is { } alignment)
            _auth.Align(alignment);
        if (attributes.RestartsDigest && _restartsDigest)
            _digest.Restart();
        if (attributes.HashState != 0)
            Marks = new StateMark(
                attributes.HashState,
                _writer.Current,
                _writer.Compacted,
                Auth,
                Alarms,
                Cluster.Members,
                Leases.CopyTtls()
            ).After(Marks);
    }

    private static EtcdError? Counted(EtcdError? error, ref long count)
    {
        count += error is null ? 1 : 0;
        return error;
    }

    private EtcdError? ApplyCompaction(ReadOnlySpan<byte> request, ref Revision sweep)
    {
        if (!CompactionFields.TryRead(request, out var compaction))
            return EtcdErrors.MalformedRequest;
        if (compaction.Revision > _writer.Current)
            return EtcdErrors.FutureRevision;
        // As in etcd, revision zero is accepted before the first compaction and has no effect.
        var nothing = compaction.Revision == Revision.Zero && _writer.Compacted == Revision.Zero;
        if (nothing)
            return null;
        if (compaction.Revision <= _writer.Compacted)
            return EtcdErrors.Compacted;
        _writer.ScheduleCompact(compaction.Revision);
        if (compaction.IsPhysical)
            sweep = compaction.Revision;
        return null;
    }

    private Reply ApplyMembership(in LogEntry entry)
    {
        // Raft's own entry, which ends a joint membership. No call waits for it.
        if (entry.Data.IsEmpty)
        {
            _cluster.LeaveJoint();
            return new Reply { Revision = Revision.Zero };
        }

        if (!MembershipCommand.Parser.TryParse(entry.Data.Span, out var change))
            return new Reply { Error = EtcdErrors.MalformedRequest };
        _response.Body.Clear();
        var error = _cluster.ApplyMembership(change, _response.Body);
        // With --force-new-cluster, the operator has chosen whose data is right. Clear the CORRUPT alarm that names no
        // member; it would keep new members from getting that data (C15).
        if (error is null && change.Forced)
            _alarms.Clear(new Alarm(AlarmKind.Corrupt, MemberId.None));
        // The Cluster service has revision 0 in its response headers.
        return new Reply
        {
            Request = new RequestId(change.RequestId),
            Error = error,
            Body = error is null ? _response.Take() : default,
            Revision = Revision.Zero,
        };
    }
}

/// <summary>The last log entry that is included in a state.</summary>
public readonly record struct AppliedState(LogIndex Index, Term Term);

/// <summary>
/// The options of the state machine. They affect only whether and when a reply is sent, never the state.
/// </summary>
public sealed record ApplierOptions
{
    /// <summary>
    /// True if this member proposed the request and its caller still waits. If false, the response's range results and
    /// <c>prev_kv</c> are not built, which saves two thirds of the work of a transaction that reads.
    /// </summary>
    public Func<RequestId, bool> IsAwaitedHere { get; init; } = request => !request.IsNone;

    /// <summary>The default size limit in bytes for responses to applied commands and to reads.</summary>
    public const int ResponseBytesDefault = RequestSizes.AnswerBytesMax;

    /// <summary>
    /// The maximum size of one response body in bytes. Without it, a transaction with 128 ranges could exhaust memory
    /// on the Apply thread, which must not fail. The default fits the largest storable value. gRPC clients accept much
    /// less by default (4 MiB), but etcd's own client accepts 2 GiB.
    /// </summary>
    public int ResponseBytesMax { get; init; } = ResponseBytesDefault;

    /// <summary>Returns how many bytes of memory the member can spare now for the response to a request.</summary>
    public Func<RequestId, long> ResponseBytesFree { get; init; } = static _ => long.MaxValue;

    public LessorOptions Leases { get; init; } = new();

    /// <summary>False only for a state that is never compared with a member's. A restart reads stored values.</summary>
    public bool RestartsDigest { get; init; } = true;

    /// <summary>
    /// Receives the auth tokens that applied Authenticate commands assign. It outlives this applier when the store is
    /// replaced.
    /// </summary>
    public ITokenAssignments Tokens { get; init; } = NoTokens.Instance;
}

/// <summary>The number of applied operations; for metrics.</summary>
/// <param name="Writes">Puts and deletes.</param>
/// <param name="Reads">Comparisons and ranges in transactions.</param>
/// <param name="Txns">Transactions with more than one operation.</param>
/// <param name="LeasesGranted">Granted leases.</param>
/// <param name="LeasesRevoked">Leases revoked by a client or after their expiry.</param>
public readonly record struct ApplyCounts(
    WriteCounts Writes,
    long Reads,
    long Txns,
    long LeasesGranted,
    long LeasesRevoked
)
{
    public ApplyCounts Plus(in ApplyCounts more) =>
        new(
            new WriteCounts(
                Writes.Puts + more.Writes.Puts,
                Writes.PutBytes + more.Writes.PutBytes,
                Writes.DeleteRanges + more.Writes.DeleteRanges
            ),
            Reads + more.Reads,
            Txns + more.Txns,
            LeasesGranted + more.LeasesGranted,
            LeasesRevoked + more.LeasesRevoked
        );
}
