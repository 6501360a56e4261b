using KvStore.Protocol;

namespace KvStore.Node;

/// <summary>
/// A reason to refuse a call because of load. Clients get etcd's "too many requests" for every reason, so only the
/// metrics and the log name the cause.
/// </summary>
public sealed class Overload
{
    public static readonly Overload Inbox = new(
        "inbox",
        "requests arrive faster than the member handles them; send fewer at once, or add processors"
    );
    public static readonly Overload SlowWrites = new(
        "slow_writes",
        "a client sends more writes than its share allows in time; find it with `kvctl top`, and let it send fewer at once"
    );
    public static readonly Overload Log = new(
        "log_backlog",
        "too many writes wait to be committed; check the disks and the network of all members"
    );
    public static readonly Overload Apply = new(
        "apply_backlog",
        "too many lease calls wait to be applied; check this member's disk and processors"
    );
    public static readonly Overload HeldWrites = new(
        "held_writes",
        "too many writes wait for the leader; check that there is one, and that it keeps up"
    );
    public static readonly Overload Reads = new(
        "waiting_reads",
        "too many reads or lease calls wait; check that there is a leader, and find the readers with `kvctl top`"
    );
    public static readonly Overload LeaderTransfer = new(
        "leader_transfer",
        "the leadership is being moved to another member; try again when that has ended"
    );
    public static readonly Overload Membership = new(
        "membership_changes",
        "too many membership changes wait; send one at a time"
    );
    public static readonly Overload Hashes = new(
        "hashes",
        "too many calls wait for a hash of the keys; send fewer at once"
    );
    public static readonly Overload StoreCopies = new(
        "store_copies",
        "too many copies of the store are in use; save fewer snapshots at once"
    );
    public static readonly Overload Watchers = new(
        "watchers",
        "there are too many watchers; cancel some, or raise the memory limit"
    );
    public static readonly Overload Passwords = new(
        "passwords",
        "too many passwords wait to be checked; reuse tokens, or lower --bcrypt-cost"
    );
    public static readonly Overload Top = new(
        "top_reports",
        "too many reports for `kvctl top` wait; run fewer at once"
    );
    public static readonly Overload Connections = new(
        "connection_memory",
        "connections and their calls have used up their memory; raise the memory limit"
    );
    public static readonly Overload Requests = new(
        "request_memory",
        "large requests have used up their memory; send fewer at once, or raise the memory limit"
    );
    public static readonly Overload Responses = new(
        "response_memory",
        "large responses have used up their memory; read in pages, or raise the memory limit"
    );
    public static readonly Overload SlowClient = new(
        "slow_client",
        "a stalled or slow client lost its call because others waited; check that client and its network"
    );

    private Overload(string cause, string advice)
    {
        Cause = cause;
        Advice = advice;
        Error = EtcdErrors.TooManyRequests with { OverloadCause = cause };
    }

    public static IReadOnlyList<Overload> All { get; } =
    [
        Inbox,
        SlowWrites,
        Log,
        Apply,
        HeldWrites,
        Reads,
        LeaderTransfer,
        Membership,
        Hashes,
        StoreCopies,
        Watchers,
        Passwords,
        Top,
        Connections,
        Requests,
        Responses,
        SlowClient,
    ];

    /// <summary>The cause as a metric label.</summary>
    public string Cause { get; }

    /// <summary>What is wrong and what to do, for the log.</summary>
    public string Advice { get; }

    public EtcdError Error { get; }

    /// <summary>Returns null if the error is not a refusal because of load.</summary>
    public static Overload? Of(EtcdError error)
    {
        for (var i = 0; i < All.Count; i++)
        {
            if (All[i].Cause == error.OverloadCause)
                return All[i];
        }

        return null;
    }
}
