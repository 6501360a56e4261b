using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// Keeps an import or a revert away from living leases, which may be the sessions of clients. It neither takes a key
/// from such a lease nor adds one. A key whose old lease lives gets a substitute: a lease that nobody renews, and whose
/// ID follows from the old one, so that a second run recognizes it.
/// </summary>
/// <param name="call">The command.</param>
/// <param name="newPrefix">The prefix that the keys are moved under. Null if they keep their names.</param>
internal sealed class PlanLeases(Invocation call, ByteString? newPrefix)
{
    private readonly bool _changesLeases = call.Value(ChangeFlag);
    private readonly LeaseTimes _times = new(call.Client, call.Stopping);

    /// <summary>The old IDs that this run has granted again. These leases belong to no session.</summary>
    private readonly HashSet<long> _granted = [];
    private bool _hasSubstituted;

    public static Flag<bool> WithoutLeaseFlag =>
        Flag.Boolean("--without-lease", "Put keys whose lease is gone without a lease, instead of skipping them");
    public static Flag<bool> ChangeFlag =>
        Flag.Boolean(
            "--change-leases",
            "Also change, delete and add keys of living leases, which can break their clients' locks"
        );

    /// <summary>Whether a key has the wanted lease, or the substitute that this run would give it.</summary>
    public bool HasLeaseOf(KeyValue now, KeyValue wanted) =>
        now.Lease == wanted.Lease || (!_changesLeases && HasSubstitute(now, wanted));

    /// <summary>A lease whose TTL is known does not count as gone, because it can be granted again.</summary>
    public async ValueTask<bool> IsGoneAsync(KeyRecord wanted) =>
        wanted is { Pair.Lease: not 0, TtlSeconds: 0 } && await _times.SecondsLeftAsync(wanted.Pair.Lease) == 0;

    /// <summary>Whether a key must stay as it is, because a living lease holds it or has given it up.</summary>
    public async ValueTask<bool> IsHeldAsync(KeyValue? now, KeyValue? wanted)
    {
        if (_changesLeases)
            return false;
        if (now is { Lease: not 0 })
            return wanted is null || !HasSubstitute(now, wanted);
        if (wanted is not { Lease: not 0 } || newPrefix is not null || _granted.Contains(wanted.Lease))
            return false;
        // The key of a lock or an election ends with its lease's ID. The session would take such a key for its own.
        var isOfQueue = wanted.Key.Span.EndsWith(GoText.ToBytes($"/{wanted.Lease:x}").Span);
        return isOfQueue && await _times.SecondsLeftAsync(wanted.Lease) > 0;
    }

    /// <summary>Grants the leases that the steps need, and returns the steps with those leases.</summary>
    public async Task<List<PlannedStep>> GrantAsync(List<PlannedStep> steps)
    {
        var leased = steps.Where(NeedsLease).DistinctBy(static step => step.Wanted!.Lease).ToList();
        var substituted = new HashSet<long>();
        var results = await Task.WhenAll(leased.Select(GrantAsync));
        foreach (var (step, result) in leased.Zip(results))
        {
            if (result == Granted.OldId)
                _granted.Add(step.Wanted!.Lease);
            else if (result == Granted.Substitute)
                substituted.Add(step.Wanted!.Lease);
        }

        _hasSubstituted |= substituted.Count > 0;
        return steps.ConvertAll(step => substituted.Contains(step.Wanted?.Lease ?? 0) ? WithSubstitute(step) : step);
    }

    public void MentionSubstitutes()
    {
        if (_hasSubstituted)
            call.Errors.Write(
                $"keys whose lease is in use got a new lease, which nobody renews; {ChangeFlag} gives them the old one\n"
            );
    }

    private bool NeedsLease(PlannedStep step) =>
        step is { Wanted.Lease: not 0, IsLeaseGone: false } && !_granted.Contains(step.Wanted.Lease);

    private async Task<Granted> GrantAsync(PlannedStep step)
    {
        var lease = step.Wanted!.Lease;
        var seconds = step.TtlSeconds;
        // Grant the old lease ID if it is free, so that a client that moves with its keys can go on renewing the lease.
        if (seconds > 0 && await TryGrantAsync(lease, seconds))
            return Granted.OldId;
        if (_changesLeases)
            return Granted.Nothing;
        if (seconds == 0)
            seconds = await _times.AskAsync(lease);
        // If the lease has ended since the plan, the put finds that out.
        if (seconds == 0)
            return Granted.Nothing;
        await TryGrantAsync(SubstituteOf(lease), seconds);
        return Granted.Substitute;
    }

    private async Task<bool> TryGrantAsync(long lease, long seconds)
    {
        try
        {
            await call.Client.Lease.GrantAsync(new LeaseGrantRequest { ID = lease, TTL = seconds }, call.Stopping);
            return true;
        }
        catch (GrpcException refused) when (refused.Status.Message == EtcdErrors.LeaseExists.Text)
        {
            return false;
        }
    }

    private PlannedStep WithSubstitute(PlannedStep step) =>
        step with
        {
            Wanted = new KeyValue(step.Wanted) { Lease = SubstituteOf(step.Wanted!.Lease) },
        };

    private bool HasSubstitute(KeyValue now, KeyValue wanted) =>
        wanted.Lease != 0 && now.Lease == SubstituteOf(wanted.Lease);

    /// <summary>
    /// Derives the ID of a substitute lease. The hash includes the prefix, so that two copies of a tenant share no
    /// lease.
    /// </summary>
    private long SubstituteOf(long lease)
    {
        var id = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(id, lease);
        var hash = SHA256.HashData([.. id, .. (newPrefix ?? ByteString.Empty).Span]);
        return Math.Max(1, BinaryPrimitives.ReadInt64BigEndian(hash) & long.MaxValue);
    }

    private enum Granted
    {
        Nothing,
        OldId,
        Substitute,
    }
}
