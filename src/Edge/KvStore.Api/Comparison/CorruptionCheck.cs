using System.Collections.Concurrent;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Compares the members' data. At startup, a member with different keys does not serve. Later, the leader checks
/// periodically, and raises the CORRUPT alarm for a member that differs from a majority. Until an operator clears the
/// alarm, the cluster refuses writes, and the corrupt member also refuses reads (C15).
/// </summary>
public sealed class CorruptionCheck(IKvNode node, NodeCalls calls, MemberComparison comparison, ApiOptions options)
{
    // Learners whose first differing record was already searched for, by the periodic or the compaction check.
    private readonly ConcurrentDictionary<MemberId, bool> _searched = [];
    private Revision _checkedCompaction;

    /// <summary>
    /// The startup check. Returns a difference if another member has different keys and no majority agrees with this
    /// member, which then must not serve.
    /// </summary>
    public async Task<Difference?> CheckSelfAsync(CancellationToken stopping)
    {
        var verdict = await comparison.CompareKeysAsync(Revision.Zero, stopping).ConfigureAwait(false);
        stopping.ThrowIfCancellationRequested();
        if (verdict is null)
            return null;

        var mayBeCorrupt = verdict.Corrupt.Any(member =>
            (member.IsNone && (verdict.DoVotersDiffer || node.Status.IsLearner)) || member == node.Status.Self
        );
        return mayBeCorrupt
            ? await comparison.FindAsync(verdict, node.Status.Self, stopping).ConfigureAwait(false)
            : null;
    }

    /// <summary>
    /// Compares the members at each interval (--corrupt-check-time or --compact-hash-check-time) while this member
    /// leads. With <paramref name="ofCompactions"/>, it compares only the keys at the last compaction, once per
    /// compaction.
    /// </summary>
    public async Task RunAsync(TimeSpan interval, bool ofCompactions, CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(interval, options.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
            {
                if (node.Status.IsLeader && (!ofCompactions || HasNewCompaction()))
                    await CheckAsync(ofCompactions, stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    internal bool HasNewCompaction() => Compacted() > _checkedCompaction;

    /// <summary>Compares the members once, and raises the alarm for those that differ.</summary>
    internal async Task CheckAsync(bool atCompaction, CancellationToken stopping)
    {
        var started = options.Time.GetTimestamp();
        var verdict = await CompareAsync(atCompaction, stopping).ConfigureAwait(false);
        stopping.ThrowIfCancellationRequested();
        var compared = (verdict?.States.Count ?? 1) - 1;
        var others = node.Status.Members.Count - 1;
        // Raise the alarms before the slow search for the differing records.
        var raised = new List<MemberId>();
        var differing = new List<MemberId>();
        var areAllNotified = true;
        foreach (var corrupt in verdict?.Corrupt ?? [])
        {
            if (corrupt.IsNone && !verdict!.DoVotersDiffer)
                continue;
            if (comparison.CanSuspend(corrupt))
            {
                areAllNotified &= await comparison.NotifyDiffersAsync(corrupt, stopping).ConfigureAwait(false);
                differing.Add(corrupt);
            }
            else if (
                !node.Applied.IsNamedCorrupt(corrupt)
                && await comparison.SetAlarmAsync(corrupt, isRaised: true).ConfigureAwait(false)
            )
            {
                raised.Add(corrupt);
            }
        }

        // Mark the compaction as checked only if another member was compared, or none exists. If no majority agrees,
        // leave it unchecked so that it is compared again: the CORRUPT alarm forbids further compactions.
        var isAnyCompared = compared > 0 || others == 0;
        if (atCompaction && areAllNotified && isAnyCompared && verdict is { Corrupt: not [{ IsNone: true }] })
            _checkedCompaction = verdict.Revision;
        foreach (var corrupt in raised)
        {
            var message = corrupt.IsNone
                ? "members have different data and no majority agrees; raised the CORRUPT alarm"
                : "found a member with different data; raised the CORRUPT alarm";
            await LogDifferenceAsync(message, verdict!, corrupt, stopping).ConfigureAwait(false);
        }

        foreach (var learner in differing.Where(learner => _searched.TryAdd(learner, true)))
        {
            const string message = "found a member without a vote that has different data; it stops serving";
            await LogDifferenceAsync(message, verdict!, learner, stopping).ConfigureAwait(false);
        }

        if (verdict is null || verdict.Revision == Revision.Zero)
            options.Logger.Warn(
                "skipped a corruption check: this member could not confirm that it leads, or could not hash its data"
            );
        else
            options.Logger.Info(
                atCompaction ? "finished compaction hash check" : "finished peer corruption check",
                ("revision", verdict.Revision.Value),
                ("number-of-peers-checked", compared),
                ("number-of-peers-skipped", Math.Max(others - compared, 0)),
                ("took", options.Time.GetElapsedTime(started))
            );
    }

    private async Task LogDifferenceAsync(string message, Verdict verdict, MemberId member, CancellationToken stopping)
    {
        var difference = await comparison.FindAsync(verdict, member, stopping).ConfigureAwait(false);
        options.Logger.Fail(message, ("member", member.ToString()), ("difference", difference.ToString()));
    }

    private async Task<Verdict?> CompareAsync(bool atCompaction, CancellationToken stopping)
    {
        if (!atCompaction)
            return await comparison.CompareStateAsync(mark: 0, countsCopies: true, stopping).ConfigureAwait(false);
        // Confirms that this member still leads. An old leader would compare outdated data.
        return (await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false)).Error is null
            ? await comparison.CompareKeysAsync(Compacted(), stopping).ConfigureAwait(false)
            : null;
    }

    private Revision Compacted()
    {
        using var view = node.OpenView();
        return view.Compacted;
    }
}
