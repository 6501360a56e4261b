using KvStore.Api;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// After a takeover from etcd, compares the members until a majority of the voters has this member's state. States can
/// differ because they did under etcd, or because one member imported an entry's result from etcd while another applied
/// the entry itself.
/// </summary>
/// <remarks>
/// Each member judges only itself. If a majority has another state, it fetches the store of one of those members. If
/// that does not help, or members differ and no majority agrees, it raises the CORRUPT alarm.
/// </remarks>
internal sealed class TakeoverComparison(
    KvNode node,
    MemberComparison comparison,
    Func<RepairJob> newRepair,
    ILogger logger
)
{
    /// <summary>
    /// How many comparisons may find a difference before the CORRUPT alarm is raised. Retries help if a missing voter
    /// arrives and completes a majority, or a store transfer failed.
    /// </summary>
    private const int AttemptsMax = 5;

    /// <summary>
    /// The wait after a comparison attempt is this time multiplied by the attempt's number. In total, the waits give a
    /// missing voter half a minute to start.
    /// </summary>
    private static readonly TimeSpan _backoffStep = TimeSpan.FromSeconds(3);

    /// <summary>
    /// A follower waits this long for the leader's comparison entry, so that members usually hash their data only once.
    /// </summary>
    private static readonly TimeSpan _followerDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// True while an alarm says that members differ and no majority agrees. Releases up to 0.2.1037 have stored it
    /// for differing password hashes.
    /// </summary>
    private bool HasNoMajorityAlarm => node.Applied.IsNamedCorrupt(MemberId.None);

    /// <param name="wasRepaired">
    /// True if this process has replaced the store already. A second time would not help.
    /// </param>
    /// <param name="stopping">Ends the comparison; the next start repeats it.</param>
    /// <returns>Whether this member matches the majority. If not, possibly the majority's store to install.</returns>
    public async Task<(bool IsHealthy, StoreFetch? Repair)> RunAsync(bool wasRepaired, CancellationToken stopping)
    {
        if (node.Status.Members.Count == 1)
        {
            logger.Info("compared the state after the takeover; there is no other member");
            return (true, null);
        }

        await Task.Delay(node.Status.IsLeader ? TimeSpan.Zero : _followerDelay, stopping);
        var differences = 0;
        for (var attempt = 1; ; attempt++)
        {
            var self = node.Status.Self;
            var mark = attempt == 1 ? node.Applied.Marks.LastOrDefault()?.Id : null;
            var verdict = await comparison.CompareStateAsync(mark ?? 0, countsCopies: false, stopping);
            if (verdict?.Majority?.Contains(self) == true)
            {
                // Keep waiting for absent members if password hashes must be made equal, which needs all members.
                var waitsForAll =
                    verdict is { Groups.Count: 1, IsComplete: false }
                    && (HasNoMajorityAlarm || (verdict.NeedsAlignment && attempt < AttemptsMax));
                if (!waitsForAll && !verdict.NeedsOneRevision)
                {
                    logger.Info(
                        "compared the state after the takeover; a majority has the same",
                        ("revision", verdict.Revision.Value),
                        ("members", verdict.Majority.Length)
                    );
                    return (true, null);
                }
            }
            else if (verdict is { Groups.Count: > 1, Majority: var majority })
            {
                var difference = await comparison.FindAsync(verdict, self, stopping);
                logger.Warn(
                    "members have different states after the takeover",
                    ("states", string.Join("; ", verdict.Groups.Select(static group => string.Join(',', group)))),
                    ("copies", string.Join(',', verdict.Copies)),
                    ("difference", difference.ToString())
                );
                if (
                    majority is not null
                    && !wasRepaired
                    && await newRepair().FetchFromAsync(majority, stopping) is { } repair
                )
                    return (false, repair);
                differences++;
                var isFinal = differences >= AttemptsMax || (majority is null ? verdict.HasAllVoters : wasRepaired);
                if (isFinal && await RaiseAsync(majority is null ? MemberId.None : self, difference))
                    return (false, null);
            }

            await Task.Delay(Math.Min(attempt, AttemptsMax) * _backoffStep, stopping);
        }
    }

    private async Task<bool> RaiseAsync(MemberId corrupt, Difference difference)
    {
        if (!await comparison.SetAlarmAsync(corrupt, isRaised: true))
            return false;
        logger.Fail(
            corrupt.IsNone
                ? "members have different data and no majority agrees; raised the CORRUPT alarm"
                : "could not repair this member; raised the CORRUPT alarm",
            ("member", corrupt.ToString()),
            ("difference", difference.ToString())
        );
        return true;
    }
}
