using System.Threading.Channels;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// One watch, on whichever stream: where it continues, and the answers that wait for its reader. The lock of
/// <see cref="SharedStreams"/> guards all but <see cref="Answers"/>.
/// </summary>
internal sealed class Subscription(WatchCreateRequest request, bool requiresLeader, TimeSpan? outageTimeout)
{
    private readonly Channel<WaitingAnswer> _answers = Channel.CreateUnbounded<WaitingAnswer>(
        new() { SingleReader = true }
    );
    private bool _isConfirmed;

    /// <summary>
    /// Its start revision is the next one that the reader needs. Zero: from now on, and not confirmed yet.
    /// </summary>
    public WatchCreateRequest Request => request;

    public bool RequiresLeader => requiresLeader;

    public TimeSpan? OutageTimeout => outageTimeout;

    public ChannelReader<WaitingAnswer> Answers => _answers.Reader;

    /// <summary>Why the answers have ended, if the last one does not say it.</summary>
    public Exception? Failure { get; private set; }

    public bool IsEnded { get; private set; }

    /// <summary>Null while the watch is paused for its slow reader, and after its end.</summary>
    public SharedStream? Stream { get; set; }

    /// <summary>The watch at the member. Null while the stream has no connection.</summary>
    public MemberWatch? AtMember { get; set; }

    /// <summary>The highest revision that the store is known to have had.</summary>
    public long Seen { get; set; }

    public long WaitingBytes { get; set; }

    public bool WantsProgress { get; set; }

    /// <summary>Refusals of tokens since the last confirmation.</summary>
    public int TokenRefusals { get; set; }

    /// <summary>When the outage began. Null if a member has confirmed the watch since.</summary>
    public long? InterruptedAt { get; set; }

    /// <summary>Moves the start to the revision after this answer. False if the answer contains nothing new.</summary>
    public bool Follow(WatchResponse answer)
    {
        if (answer.Canceled)
            return true;
        // etcd's proxy may confirm a watch with its start, which the store need not have reached.
        if (!answer.Created || answer.Header.Revision != request.StartRevision)
            Seen = Math.Max(Seen, answer.Header.Revision);
        if (answer.Created)
        {
            if (request.StartRevision == 0)
                request.StartRevision = answer.Header.Revision + 1;
            TokenRefusals = 0;
            InterruptedAt = null;
            var isFirstConfirmation = !_isConfirmed;
            _isConfirmed = true;
            return isFirstConfirmation;
        }

        if (answer.Events.Count == 0)
        {
            // A progress notification means that all events up to its revision were sent.
            request.StartRevision = Math.Max(request.StartRevision, answer.Header.Revision + 1);
            return true;
        }

        // An answer is either completely new or completely old, because a revision is never split over two answers.
        var last = answer.Events[^1].Kv.ModRevision;
        if (last < request.StartRevision)
            return false;
        request.StartRevision = last + 1;
        return true;
    }

    public void Add(WatchResponse answer, int bytes)
    {
        // The reader sees the ID that it asked for, not that on the shared stream.
        if (answer.WatchId != SharedStream.NoWatch)
            answer.WatchId = request.WatchId;
        WaitingBytes += bytes;
        _answers.Writer.TryWrite(new WaitingAnswer(answer, request.StartRevision, bytes));
    }

    public void End(Exception? failure)
    {
        if (IsEnded)
            return;
        IsEnded = true;
        Failure = failure;
        _answers.Writer.Complete();
    }
}

internal readonly record struct WaitingAnswer(WatchResponse Answer, long NextRevision, int Bytes);

/// <summary>
/// A watch on one connection of a stream. It waits for its confirmation even if its subscription has left.
/// </summary>
internal sealed class MemberWatch(Subscription owner)
{
    public Subscription? Owner { get; set; } = owner;

    /// <summary>The start revision that was sent.</summary>
    public long Start { get; } = owner.Request.StartRevision;

    /// <summary>Null until the member has confirmed the watch.</summary>
    public long? Id { get; set; }

    /// <summary>The fragments of an answer so far.</summary>
    public WatchResponse? Begun { get; set; }

    /// <summary>The next answer, if it is complete.</summary>
    public WatchResponse? Join(WatchResponse piece)
    {
        Begun?.Events.Add(piece.Events);
        var whole = Begun ?? piece;
        whole.Fragment = piece.Fragment;
        Begun = piece.Fragment ? whole : null;
        return piece.Fragment ? null : whole;
    }
}
