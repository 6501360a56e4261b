using System.Threading.Tasks.Sources;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The calls that wait for the node's reply, by request ID. A call is completed once, by whatever removes it first: the
/// reply, a cancellation, or the timeout. The node may lift a call's timeout ("prolong" it); stopping the server ends
/// such calls.
/// </summary>
public sealed class PendingCalls : IReplies<Reply>, IDisposable
{
    // Request IDs count up, so calls that begin together are in different stripes and do not share a lock.
    private const int Stripes = 64;

    private readonly Stripe[] _stripes = new Stripe[Stripes];
    private readonly ApiOptions _options;
    private readonly ITimer _sweep;
    private readonly List<PendingCall> _expired = [];
    private long _failedCommands;
    private int _isSweeping;
    private volatile bool _isEnding;

    public PendingCalls(ApiOptions options)
    {
        _options = options;
        Stages = options.Top.BufferBytes > 0 ? new StageClock(options.Time) : null;
        for (var i = 0; i < Stripes; i++)
            _stripes[i] = new Stripe();
        _sweep = options.Time.CreateTimer(
            static table => ((PendingCalls)table!).Expire(),
            this,
            options.SweepInterval,
            options.SweepInterval
        );
    }

    /// <summary>
    /// Chooses the error for a timed-out call, given its start timestamp. Set once, before the first call.
    /// </summary>
    public Func<long, EtcdError> TimeoutError { get; set; } = static _ => EtcdErrors.Timeout;

    /// <summary>Times the stages of calls for `kvctl top`. Null if recording is off.</summary>
    public StageClock? Stages { get; }

    /// <summary>Is told how each command ends. Set once, before the first call.</summary>
    internal WriteAdmission? Writes { get; set; }

    public int Count => _stripes.Sum(stripe => stripe.Count);

    /// <summary>
    /// Commands that ended without the node's reply, because of overload, or because they timed out or were cancelled.
    /// </summary>
    public long FailedCommands => Interlocked.Read(ref _failedCommands);

    /// <summary>
    /// Adds a call to the table. Do this before sending the request to the node, or the reply may be missed.
    /// </summary>
    public ValueTask<Reply> Begin(RequestId request) => Begin(request, clientCall: null, isCommand: false);

    /// <summary>
    /// Like <see cref="Begin(RequestId)"/>. The reply also sets the client call's <see cref="EtcdCall.Timestamps"/>.
    /// </summary>
    internal ValueTask<Reply> Begin(RequestId request, EtcdCall? clientCall, bool isCommand)
    {
        var now = _options.Time.GetTimestamp();
        var call = new PendingCall(request, now, DeadlineFrom(now)) { ClientCall = clientCall, IsCommand = isCommand };
        StripeOf(request).Add(call);
        return call.Reply;
    }

    /// <summary>Counts a command that is refused before it enters the table, and returns its error.</summary>
    internal EtcdError Refuse(EtcdError error)
    {
        Interlocked.Increment(ref _failedCommands);
        return error;
    }

    public void Complete(RequestId request, in Reply reply)
    {
        StripeOf(request).TryRemove(request, out var call);
        // Only the state machine's replies have a revision, whether the command has succeeded or not.
        if (call is null || call.IsCommand)
            Writes?.OnReply(request, isApplied: reply.Revision > Revision.Zero);
        if (call is not null)
            Complete(call, reply);
    }

    /// <summary>Notes that a command waits for its turn. Call this before the command enters the queue.</summary>
    internal void BeginWait(RequestId request, Instant now) => StripeOf(request).BeginWait(request, now);

    /// <summary>
    /// Notes that a command's turn has come. False if its call has ended meanwhile. The command must then stay out of
    /// the log, because its caller may have been told that it had no effect.
    /// </summary>
    internal bool TryEndWait(RequestId request, bool restartsTimeout)
    {
        var now = _options.Time.GetTimestamp();
        return StripeOf(request).TryEndWait(request, now, restartsTimeout ? DeadlineFrom(now) : null);
    }

    public void Prolong(RequestId request)
    {
        StripeOf(request).SetDeadline(request, long.MaxValue);
        // Fail the call if the server is stopping. If the stop begins after this check, EndProlonged fails it.
        if (_isEnding)
            Fail(request, EtcdErrors.Stopped);
    }

    /// <summary>
    /// Whether a call waits for the reply. If not, the state machine builds no answer (ApplierOptions.IsAwaitedHere).
    /// </summary>
    public bool IsAwaited(RequestId request) => StripeOf(request).Contains(request);

    /// <summary>
    /// The memory left for the call's response, for <see cref="ApplierOptions.ResponseBytesFree"/>; zero if the call
    /// has ended.
    /// </summary>
    public long ResponseBytesFree(RequestId request) => StripeOf(request).ResponseBytesFree(request);

    public void Fail(RequestId request, EtcdError error)
    {
        if (StripeOf(request).TryRemove(request, out var call))
            Fail(call, error);
    }

    /// <summary>
    /// Fails all present and future calls that have no timeout, because they would delay the server's stop.
    /// </summary>
    public void EndProlonged()
    {
        _isEnding = true;
        var ended = new List<PendingCall>();
        foreach (var stripe in _stripes)
            stripe.Remove(static (call, _) => call.Deadline == long.MaxValue, 0, ended);
        foreach (var call in ended)
            call.Complete(new Reply { Request = call.Request, Error = EtcdErrors.Stopped }, Stages);
    }

    public void Dispose() => _sweep.Dispose();

    /// <summary>
    /// Fails the timed-out calls, and lets <see cref="Writes"/> release those whose turn has come. Runs every
    /// <see cref="ApiOptions.SweepInterval"/>, and when the owner calls it. Thread-safe.
    /// </summary>
    public void Expire()
    {
        if (Interlocked.Exchange(ref _isSweeping, 1) != 0)
            return;
        var now = _options.Time.GetTimestamp();
        foreach (var stripe in _stripes)
            stripe.Remove(static (call, now) => call.Deadline <= now, now, _expired);
        foreach (var call in _expired)
        {
            var hadNoTurn = call.WaitsSince is { } since && Writes?.HasMovedSince(since) == true;
            Fail(call, hadNoTurn ? Overload.SlowWrites.Error : TimeoutError(call.Started));
        }

        _expired.Clear();
        Writes?.OnTick();
        Volatile.Write(ref _isSweeping, 0);
    }

    private void Fail(PendingCall call, EtcdError error)
    {
        if (call.IsCommand)
        {
            Interlocked.Increment(ref _failedCommands);
            Writes?.Withdraw(call.Request);
            if (error.OverloadCause is not null)
                Writes?.OnReply(call.Request, isApplied: false);
        }

        Complete(call, new Reply { Request = call.Request, Error = error });
    }

    private void Complete(PendingCall call, in Reply reply)
    {
        if (reply.Error is { } error && Overload.Of(error) is { } overload)
            _options.Refusals.Count(overload);
        call.Complete(reply, Stages);
    }

    private long DeadlineFrom(long timestamp)
    {
        var limit = _options.RequestTimeout + _options.TimeoutSlack;
        return timestamp + (long)(limit.TotalSeconds * _options.Time.TimestampFrequency);
    }

    private Stripe StripeOf(RequestId request) => _stripes[request.Value % Stripes];

    private sealed class Stripe
    {
        private readonly Lock _lock = new();
        private readonly Dictionary<RequestId, PendingCall> _calls = [];

        public int Count
        {
            get
            {
                lock (_lock)
                    return _calls.Count;
            }
        }

        public void Add(PendingCall call)
        {
            lock (_lock)
                _calls.Add(call.Request, call);
        }

        public bool Contains(RequestId request)
        {
            lock (_lock)
                return _calls.ContainsKey(request);
        }

        // Reads the call's free memory under the lock, so that the call cannot end meanwhile.
        public long ResponseBytesFree(RequestId request)
        {
            lock (_lock)
                return _calls.TryGetValue(request, out var call)
                    ? call.ClientCall?.CommandAnswerBytesFree ?? long.MaxValue
                    : 0;
        }

        public bool TryRemove(
            RequestId request,
            [System.Diagnostics.CodeAnalysis.MaybeNullWhen(false)] out PendingCall call
        )
        {
            lock (_lock)
                return _calls.Remove(request, out call);
        }

        public void SetDeadline(RequestId request, long deadline)
        {
            lock (_lock)
            {
                if (_calls.TryGetValue(request, out var call))
                    call.Deadline = deadline;
            }
        }

        public void BeginWait(RequestId request, Instant now)
        {
            lock (_lock)
            {
                if (_calls.TryGetValue(request, out var call))
                    call.WaitsSince = now;
            }
        }

        public bool TryEndWait(RequestId request, long now, long? newDeadline)
        {
            lock (_lock)
            {
                if (!_calls.TryGetValue(request, out var call))
                    return false;
                call.WaitsSince = null;
                call.Asked = now;
                call.Deadline = newDeadline ?? call.Deadline;
                return true;
            }
        }

        public void Remove(Func<PendingCall, long, bool> isChosen, long now, List<PendingCall> removed)
        {
            lock (_lock)
            {
                var before = removed.Count;
                foreach (var call in _calls.Values)
                {
                    if (isChosen(call, now))
                        removed.Add(call);
                }

                for (var i = before; i < removed.Count; i++)
                    _calls.Remove(removed[i].Request);
            }
        }
    }
}

/// <summary>
/// A call that waits for its reply. Only the code that removes it from the table completes it, so it completes once. It
/// is not pooled: a pooled object has left the CPU cache, and costs more than a new one.
/// </summary>
internal sealed class PendingCall(RequestId request, long started, long deadline) : IValueTaskSource<Reply>
{
    // Continuations run on the thread pool, because a node thread that completes a call must not run the caller's code.
    private ManualResetValueTaskSourceCore<Reply> _source = new() { RunContinuationsAsynchronously = true };

    public RequestId Request => request;

    /// <summary>The timestamp at which the call times out; long.MaxValue if its timeout was lifted.</summary>
    public long Deadline { get; set; } = deadline;

    /// <summary>Since when the command waits for its turn; null once it may be in the log.</summary>
    public Instant? WaitsSince { get; set; }

    public long Started { get; } = started;

    /// <summary>When the request was passed to the node, after any wait for its turn.</summary>
    public long Asked { get; set; } = started;

    public EtcdCall? ClientCall { get; init; }

    public bool IsCommand { get; init; }

    public ValueTask<Reply> Reply => new(this, _source.Version);

    public void Complete(in Reply reply, StageClock? stages)
    {
        if (ClientCall is { } call && stages is not null)
            call.Timestamps = stages.OnReplied(call.Timestamps, this);
        // Count the response's memory now, because the next batch may be applied before the handler runs.
        if (IsCommand)
            ClientCall?.HoldCommandAnswer(reply.Body.Length);
        _source.SetResult(reply);
    }

    public Reply GetResult(short token) => _source.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation,
        object? state,
        short token,
        ValueTaskSourceOnCompletedFlags flags
    ) => _source.OnCompleted(continuation, state, token, flags);
}
