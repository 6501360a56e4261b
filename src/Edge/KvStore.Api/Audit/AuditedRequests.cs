using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Protocol.PrefixLimits;
using KvStore.Protocol.Settings;
using KvStore.Protocol.Snapshots;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Adds the fields of a request to a line of the audit trail. Only fields that are named here are written, so a new
/// secret field cannot leak. A malformed request has no fields.
/// </summary>
internal static class AuditedRequests
{
    private const string TargetUser = "target_user";
    private const string TargetMember = "target_member";
    private const string Role = "role";
    private const string Action = "action";

    public static AuditLine Request(this AuditLine line, MessageParser? type, ReadOnlySpan<byte> request) =>
        type switch
        {
            null => line,
            MessageParser<PutRequest> => line.Operation(OpKind.Put, request),
            MessageParser<RangeRequest> => line.Operation(OpKind.Range, request),
            MessageParser<DeleteRangeRequest> => line.Operation(OpKind.DeleteRange, request),
            MessageParser<TxnRequest> => line.Operation(OpKind.Txn, request),
            MessageParser<AuthenticateRequest> => line.Message(
                Parse(type, NameText.In(request, AuthenticateRequest.NameFieldNumber))
            ),
            _ => line.Message(Parse(type, request)),
        };

    /// <summary>
    /// Adds the request from the log entry, which includes the lease or member ID that the server chose.
    /// </summary>
    public static AuditLine Request(this AuditLine line, in AppliedEntry applied)
    {
        if (applied.Entry.Kind == LogEntryKind.Membership)
            return line.Request(MembershipCommand.Parser, applied.Entry.Data.Span);
        if (!CommandFields.TryRead(applied.Entry.Data.Span, out var command))
            return line;
        return command.Kind == CommandKind.Txn
            ? line.Txn(command.Operation, applied.Branches)
            : line.Request(
                Command.Descriptor.FindFieldByNumber((int)command.Kind)?.MessageType.Parser,
                command.Operation
            );
    }

    /// <summary>Null for a malformed request.</summary>
    public static IMessage? Parse(MessageParser type, ReadOnlySpan<byte> request)
    {
        try
        {
            return type.ParseFrom(request);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private static AuditLine Message(this AuditLine line, IMessage? request) =>
        request switch
        {
            CompactionRequest compact => line.Number("at_revision", compact.Revision),
            LeaseGrantRequest grant => line.Lease(grant.ID).Number("ttl", grant.TTL),
            LeaseRevokeRequest revoke => line.Lease(revoke.ID),
            LimitSetRequest set => line.Limit(set),
            LimitRemoveRequest remove => line.Bytes("prefix", remove.Prefix.Span),
            SettingChangeRequest change => line.Settings(change),

            MemberAddRequest add => line.Urls(add.PeerURLs).Flag("learner", add.IsLearner),
            MemberRemoveRequest remove => line.Id(TargetMember, remove.ID),
            MemberUpdateRequest update => line.Id(TargetMember, update.ID).Urls(update.PeerURLs),
            MemberPromoteRequest promote => line.Id(TargetMember, promote.ID),
            JoinRequest join => line.Urls(join.PeerUrls).Id("replaces", join.Replaces),
            SetReplicaRequest replica => line.Urls(replica.PeerUrls)
                .Id(TargetMember, replica.MemberId)
                .Flag("read_replica", replica.IsReadReplica),
            MembershipCommand change => line.Steps(change),

            AlarmRequest alarm => line.Text(Action, Word(alarm.Action))
                .Text("alarm", Word(alarm.Alarm))
                .Id(TargetMember, alarm.MemberID),
            MoveLeaderRequest move => line.Id(TargetMember, move.TargetID),
            DowngradeRequest downgrade => line.Text(Action, Word(downgrade.Action)).Text("version", downgrade.Version),
            Downgrade downgrade => line.Text(Action, downgrade.Enabled ? "ENABLE" : "CANCEL")
                .Text("version", downgrade.TargetVersion),

            AuthenticateRequest logIn => line.Text(TargetUser, logIn.Name),
            AuthUserAddRequest add => line.Text(TargetUser, add.Name),
            AuthUserDeleteRequest delete => line.Text(TargetUser, delete.Name),
            AuthUserChangePasswordRequest change => line.Text(TargetUser, change.Name),
            AuthUserGrantRoleRequest grant => line.Text(TargetUser, grant.User).Text(Role, grant.Role),
            AuthUserRevokeRoleRequest revoke => line.Text(TargetUser, revoke.Name).Text(Role, revoke.Role),
            AuthRoleAddRequest add => line.Text(Role, add.Name),
            AuthRoleDeleteRequest delete => line.Text(Role, delete.Role),
            AuthRoleGrantPermissionRequest { Perm: { } given } grant => line.Text(Role, grant.Name)
                .Text("permission", Word(given.PermType))
                .Range(given.Key.Span, given.RangeEnd.Span),
            AuthRoleGrantPermissionRequest grant => line.Text(Role, grant.Name),
            AuthRoleRevokePermissionRequest revoke => line.Text(Role, revoke.Role)
                .Range(revoke.Key.Span, revoke.RangeEnd.Span),
            _ => line,
        };

    private static AuditLine Limit(this AuditLine line, LimitSetRequest set)
    {
        line.Bytes("prefix", set.Prefix.Span);
        if (set.HasKeys)
            line.Number("keys", set.Keys);
        if (set.HasBytes)
            line.Number("bytes", set.Bytes);
        if (set.HasWritesPerSecond)
            line.Number("writes_per_second", set.WritesPerSecond);
        return set.HasBytesPerSecond ? line.Number("bytes_per_second", set.BytesPerSecond) : line;
    }

    private static AuditLine Settings(this AuditLine line, SettingChangeRequest change)
    {
        if (change.Values is { HasQuotaBytes: true } values)
            line.Number("quota_bytes", values.QuotaBytes);
        if (change.Values?.AutoCompaction is { } retention)
            line.Number("retention_ms", retention.Milliseconds).Number("retention_revisions", retention.Revisions);
        return line.Flag("removes_quota", change.RemovesQuota)
            .Flag("removes_auto_compaction", change.RemovesAutoCompaction)
            .Flag("force", change.Force);
    }

    private static AuditLine Steps(this AuditLine line, MembershipCommand change)
    {
        line.BeginList("operations");
        foreach (var step in change.Steps)
        {
            if (step.Member is { } member && line.TryBeginItem())
                line.Text("op", step.Kind.ToString())
                    .Id(TargetMember, member.Id)
                    .Urls(member.PeerUrls)
                    .Id("replaces", member.Replaces);
        }

        return line.EndList();
    }

    /// <summary>Adds the URLs without the text before an '@', which may be a password.</summary>
    private static AuditLine Urls(this AuditLine line, IEnumerable<string> urls) =>
        line.Text("peer_urls", string.Join(',', urls.Select(static url => url[(url.LastIndexOf('@') + 1)..])));

    private static string Word<T>(T value)
        where T : struct, Enum => value.ToString().ToUpperInvariant();
}
