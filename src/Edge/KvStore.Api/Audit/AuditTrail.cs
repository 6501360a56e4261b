using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Decides when a call's audit line is written (ADR 0035). For a command: when this member applies it, so changes are
/// in log order even if their caller has left. For a read: before its data is sent. For any other call: when it ends.
/// Thread-safe.
/// </summary>
public sealed class AuditTrail(AuditOptions options, AuditQueue queue)
{
    private const string AutoMembership = "Auto/Membership";

    private readonly Lock _lock = new();
    private readonly Dictionary<RequestId, AuditedCall> _proposed = [];

    /// <summary>
    /// Proposals for which no call waits, oldest first. Raft may have lost them, so the oldest are eventually evicted.
    /// </summary>
    private readonly Queue<RequestId> _abandoned = new();

    /// <summary>Identifies the users of audited calls. Set once, before the first call.</summary>
    internal CallerIdentity Identity { get; set; } = null!;

    internal bool RefusesCalls => queue.RefusesCalls;

    public GrpcMiddlewareOptions Observe(GrpcMiddlewareOptions middleware) =>
        middleware with
        {
            AdmitRequest = AdmitRequest,
            OnFinished = middleware.OnFinished + OnFinished,
        };

    /// <summary>Writes the audit line of an applied entry; for <see cref="NodePlatform.OnApplied"/>.</summary>
    public void OnApplied(AppliedEntry applied)
    {
        var reply = applied.Reply;
        if ((reply.Request.IsNone ? OfLeader(applied) : Take(reply.Request)) is not { } call)
            return;
        var line = Begin(call)
            .CompleteIf(reply.Error is null || !applied.Changes.IsEmpty)
            .Request(applied)
            .Changes(applied.Changes)
            .NumberUnlessZero("revision", reply.Revision.Value)
            .Number("index", (long)applied.Entry.Index.Value);
        queue.Add(End(line.Id("resolves", call.IsPending ? reply.Request.Value : 0), reply.Error.ToStatus()));
    }

    /// <summary>Call this before a command goes to the node. A null call means the member's own proposal.</summary>
    internal void OnProposing(GrpcCall? call, RequestId request, CommandKind kind)
    {
        if (call is not null)
        {
            // A login may need several commands or none, so its one line is written when its call ends.
            if (kind != CommandKind.Authenticate)
                OnProposing(call, request);
            return;
        }

        OnProposingOwn(request, $"Auto/{kind}");
    }

    /// <summary>Call this before a membership change that no client has requested goes to the node.</summary>
    internal void OnProposingMembership(RequestId request) => OnProposingOwn(request, AutoMembership);

    private void OnProposingOwn(RequestId request, string method)
    {
        lock (_lock)
        {
            _proposed[request] = new AuditedCall(method);
            Abandon(request);
        }
    }

    /// <summary>Call this before a request goes to the node, if it will become an entry of the log.</summary>
    internal void OnProposing(GrpcCall call, RequestId request)
    {
        if (EtcdCall.Of(call).Audited is not { } audited)
            return;
        audited.User = EtcdCall.Of(call).User;
        audited.Proposal = request;
        lock (_lock)
            _proposed[request] = audited;
    }

    /// <summary>
    /// Writes a read's audit line. Call this before sending data, because a client can delay the end of the call
    /// forever.
    /// </summary>
    internal void OnRead(GrpcCall call, Revision revision)
    {
        if (EtcdCall.Of(call).Audited is not { } audited)
            return;
        EtcdCall.Of(call).Audited = null;
        queue.Add(
            End(Begin(audited, call, hasEffect: true).NumberUnlessZero("revision", revision.Value), GrpcStatus.OK)
        );
    }

    /// <summary>Records a new watcher with its result. Returns an error if the trail refuses the watcher.</summary>
    internal EtcdError? AdmitWatcher(GrpcCall call, WatchCreateRequest request, EtcdError? refused)
    {
        // An empty key means the smallest key.
        if (!options.Policy.Covers(request.Key.IsEmpty ? [0] : request.Key.Span, request.RangeEnd.Span))
            return null;
        if (!queue.TryAdmit())
            return KvStoreErrors.AuditLogBehind;
        var line = Begin(Describe(call), call, hasEffect: refused is null)
            .Range(request.Key.Span, request.RangeEnd.Span)
            .NumberUnlessZero("at_revision", request.StartRevision);
        queue.Add(End(line, refused.ToStatus()));
        return null;
    }

    private GrpcStatus AdmitRequest(GrpcCall call)
    {
        var method = AuditedMethods.Of(call.Method);
        if (!IsAudited(method.Rule, call.Request))
            return GrpcStatus.OK;
        if (!queue.TryAdmit(isLogin: method.Request == AuthenticateRequest.Parser))
            return call.Refuse(KvStoreErrors.AuditLogBehind);
        EtcdCall.Of(call).Audited = Describe(call);
        return GrpcStatus.OK;
    }

    private bool IsAudited(AuditRule rule, ReadOnlySpan<byte> request) =>
        rule switch
        {
            AuditRule.Always => true,
            AuditRule.ChosenRange => options.Policy.CoversRange(request),
            AuditRule.WritingOrChosenTxn => options.Policy.CoversTxn(request, depth: 0),
            AuditRule.ChangedAlarm => AuditedRequests.Parse(AlarmRequest.Parser, request)
                is not AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get },
            _ => false,
        };

    private void OnFinished(GrpcCall call, GrpcStatus status)
    {
        if (EtcdCall.Of(call).Audited is not { IsApplied: false } audited)
            return;
        var isPending = !audited.Proposal.IsNone && !IsDefinite(status.Code);
        var line = End(
            Begin(audited, call, hasEffect: isPending).Id("pending", isPending ? audited.Proposal.Value : 0),
            status
        );
        lock (_lock)
        {
            if (audited.IsApplied)
                return;
            audited.IsPending = isPending;
            if (isPending)
                Abandon(audited.Proposal);
            else
                _proposed.Remove(audited.Proposal);
            // Add the line under the lock, so that a "pending" line precedes the line that resolves it.
            queue.Add(line);
        }
    }

    /// <summary>The codes with which the node refuses a proposal before it reaches the log.</summary>
    private static bool IsDefinite(StatusCode code) =>
        code
            is StatusCode.ResourceExhausted
                or StatusCode.InvalidArgument
                or StatusCode.FailedPrecondition
                or StatusCode.NotFound;

    private void Abandon(RequestId request)
    {
        _abandoned.Enqueue(request);
        if (_abandoned.Count > options.AbandonedCallsMax)
            _proposed.Remove(_abandoned.Dequeue());
    }

    private AuditedCall? Take(RequestId request)
    {
        lock (_lock)
        {
            if (_proposed.Remove(request, out var call))
                call.IsApplied = true;
            return call;
        }
    }

    /// <summary>
    /// Describes a lease expiry or automatic membership change. Null except on the leader that proposed it.
    /// </summary>
    private static AuditedCall? OfLeader(in AppliedEntry applied)
    {
        var entry = applied.Entry;
        if (!applied.WasLedHere || applied.Reply.Error is not null || entry.Data.IsEmpty)
            return null;
        if (entry.Kind == LogEntryKind.Membership)
            return new AuditedCall(AutoMembership);
        return CommandFields.TryRead(entry.Data.Span, out var command) && command.Kind == CommandKind.LeaseRevoke
            ? new AuditedCall("Auto/LeaseExpiry")
            : null;
    }

    private AuditedCall Describe(GrpcCall call)
    {
        var origin = call.Origin;
        var address = call.RemoteEndPoint as System.Net.IPEndPoint;
        if (address is { Address.IsIPv4MappedToIPv6: true })
            address.Address = address.Address.MapToIPv4();
        return new AuditedCall(AuditedMethods.Of(call.Method).Name)
        {
            Certificate = call.PeerCertificate is { } certificate ? Identity.NameOf(certificate) : null,
            Address = address?.ToString(),
            Via = origin == call.Http ? null : origin.Request.Path.Value,
        };
    }

    private AuditLine Begin(AuditedCall audited, GrpcCall call, bool hasEffect)
    {
        audited.User ??= Identity.UserOf(call);
        return Begin(audited).CompleteIf(hasEffect).Request(AuditedMethods.Of(call.Method).Request, call.Request);
    }

    private AuditLine Begin(AuditedCall call) =>
        AuditLine
            .Begin(options)
            .Text("user", call.User)
            .Text("certificate", call.Certificate)
            .Text("address", call.Address)
            .Text("method", call.Method)
            .Text("via", call.Via);

    private static byte[] End(AuditLine line, GrpcStatus status) =>
        line.Text("result", status.Code.ToString()).Text("error", status.Message).End();
}
