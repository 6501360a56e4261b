using System.Linq;
using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Decides when a member's store is replaced, and by whose (DAMAGE.md). The server and the simulator only carry these
/// decisions out. Pure.
/// </summary>
public static class RepairRules
{
    /// <summary>
    /// A disk that damages one store after another must be replaced. The alert and doctor's finding DiskDamagesStores
    /// have this number, too.
    /// </summary>
    public const int RepairsPerWeekMax = 3;

    private const string DataMayBeWrong = "its data may be wrong";

    /// <summary>A slow sector may keep the Background lane for at most about a third of its time.</summary>
    private const int PausePerFailedRead = 2;

    /// <summary>A member that fails sooner than this after its start has not recovered.</summary>
    private static readonly TimeSpan _soundRun = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long a storeless member keeps asking. That is enough for the peers to start after a cut of power. Later, the
    /// supervisor's restarts repeat the attempt, and the operator sees the refusal.
    /// </summary>
    private static readonly TimeSpan _storelessAskingMax = TimeSpan.FromSeconds(30);

    // What counts as damage

    /// <summary>
    /// Any error may pass, so a failed read is only a suspicion. The store is damaged when the scrub, which reads the
    /// disk again, has failed after it.
    /// </summary>
    /// <param name="failedReadings">The failures of the scrub since the suspicion arose.</param>
    public static bool IsDamaged(int failedReadings) => failedReadings > 0;

    /// <summary>
    /// True if a received store must wait until the scrub has failed once more. An error may have passed during the
    /// transfer. The disk has then just written and read another store, so a further failure is the old store's own.
    /// </summary>
    public static bool NeedsLastReading(RepairCause cause) => cause == RepairCause.Damage;

    /// <summary>
    /// How long after the scrub's first failure the last reading may begin. A volume or its network may fail all reads
    /// for some seconds, whereas wrong bytes and missing files stay as they are.
    /// </summary>
    public static TimeSpan TimeToLastReading(StorageFailure failure) =>
        failure == StorageFailure.Io ? TimeSpan.FromSeconds(10) : TimeSpan.Zero;

    /// <summary>The pause before the scrub tries a place again that it could not read.</summary>
    /// <param name="failedReadings">As in <see cref="IsDamaged"/>.</param>
    /// <param name="took">How long the failed read has taken.</param>
    public static TimeSpan PauseBeforeReading(int failedReadings, TimeSpan took)
    {
        const int SecondsMax = 10;
        if (!IsDamaged(failedReadings))
            return TimeSpan.Zero;
        var pause = TimeSpan.FromSeconds(Math.Min(failedReadings, SecondsMax));
        return pause + (PausePerFailedRead * took);
    }

    // What follows a failed lane or start

    /// <summary>
    /// True if a member that has failed again has got past its earlier failures, so that those do not count.
    /// </summary>
    /// <param name="served">How long the member has run after its last start. Zero if that start has failed.</param>
    /// <param name="wasScrubbed">True if the scrub has read all of the store in that time.</param>
    public static bool HadRecovered(TimeSpan served, bool wasScrubbed) => wasScrubbed && served >= _soundRun;

    /// <param name="failure">What has ended the start or the lane.</param>
    /// <param name="earlier">The failures of the store that came before it in a row, oldest first.</param>
    /// <param name="mayHaveDonor">The result of <see cref="StorelessNode.MayHaveDonor"/>.</param>
    public static AfterFailure Decide(
        StorageException failure,
        IReadOnlyList<StorageException> earlier,
        bool mayHaveDonor
    )
    {
        if (!failure.IsStoreDamage)
            return AfterFailure.Exit;
        if (earlier.Count == 0)
            return AfterFailure.StartAgain;
        if (!mayHaveDonor)
            return AfterFailure.Exit;
        if (earlier.Count == 1)
            return AfterFailure.Examine;
        // All of the store could be read. But wrong content shows only when it is used, and then each time alike.
        var isRepeated = earlier is [_, var last] && last.Message == failure.Message;
        return isRepeated && failure.Failure == StorageFailure.Corrupt ? AfterFailure.Fetch : AfterFailure.Exit;
    }

    // Who may give a store, and in which order

    /// <summary>Why this member must not send its store to a peer that asks for it, or null.</summary>
    public static string? RefusalToGive(OwnStoreFacts own)
    {
        if (own.IsFenced)
            return "it is fenced";
        if (own.IsDamaged)
            return "its store is damaged, too";
        if (own.IsSuspected)
            return DataMayBeWrong;
        // A voter that waits for a store cannot be compared. Without this, two damaged members could wait for ever.
        var voters = own.OtherVoters.Where(static voter => voter.Agreement != Agreement.Unknown || !voter.HasAsked);
        return RefusalByTally(
            [.. voters.Select(static voter => voter.Agreement)],
            ownVotes: own.IsVoter ? 1 : 0,
            own.HasAskerAgreed
        );
    }

    /// <summary>Why this member must not ask a peer for its store, or null.</summary>
    /// <param name="donor">One of <paramref name="peers"/>.</param>
    /// <param name="peers">All other members of the cluster.</param>
    public static string? RefusalToAsk(DonorFacts donor, IReadOnlyList<DonorFacts> peers)
    {
        if (!donor.IsConnected)
            return "it is not connected";
        if (donor.IsStoreless)
            return "it waits for a store, too";
        // The digests begin after a takeover, so only the whole state shows what the members have brought from etcd.
        if (donor.IsInMajority is { } isInMajority)
            return isInMajority ? null : "its state is not the majority's";
        var voters = peers.Where(static peer => !peer.IsLearner).ToList();
        var witnesses = voters.Where(voter => voter != donor).ToList();
        Agreement Now(DonorFacts witness) =>
            DigestVerdict.Of(donor.Digest, witness.Digest)?.Agreement ?? Agreement.Unknown;

        // The data of a majority is right, also for a member whose own data has differed. This member counts as a
        // voter.
        var donorVotes = donor.IsLearner ? 0 : 1;
        var majority = ((voters.Count + 1) / 2) + 1;
        if (donorVotes + witnesses.Count(witness => Now(witness) == Agreement.Agrees) >= majority)
            return null;
        if (donor.Agreement == Agreement.Differs)
            return "its data was seen to differ from this member's";
        var contradicts =
            donor.Agreement == Agreement.Agrees
            && witnesses.Exists(witness => witness.Agreement == Agreement.Agrees && Now(witness) == Agreement.Differs);
        return contradicts ? "it differs from another member now, although both have agreed with this member" : null;
    }

    /// <summary>Followers come first, because the leader has the most work, and learners are often far away.</summary>
    public static IEnumerable<DonorFacts> InOrderOfAsking(IEnumerable<DonorFacts> peers) =>
        peers.OrderBy(static peer => peer.IsLearner).ThenBy(static peer => peer.IsLeader);

    // When to try again, and when to stop trying

    /// <summary>Why no repair may begin, or null.</summary>
    /// <param name="recentRepairs">The stores that repairs have replaced in the last week.</param>
    /// <param name="record">The path of the file that counts them.</param>
    public static string? RefusalToRepair(int recentRepairs, string record) =>
        recentRepairs < RepairsPerWeekMax
            ? null
            : $"this disk has needed {RepairsPerWeekMax} repairs within a week; replace it, or delete {record} to allow more";

    /// <summary>
    /// The pause after a round in which no peer has helped. It begins short, because a peer may only be starting. It
    /// grows, because each round may cost every peer a transfer of its store.
    /// </summary>
    /// <param name="lastPause">Zero after the first round.</param>
    /// <param name="isStoreless">True if the member does not serve meanwhile.</param>
    public static TimeSpan PauseAfterRound(TimeSpan lastPause, bool isStoreless)
    {
        var longest = isStoreless ? TimeSpan.FromSeconds(2) : TimeSpan.FromMinutes(10);
        if (lastPause == TimeSpan.Zero)
            return TimeSpan.FromMilliseconds(250);
        return 2 * lastPause < longest ? 2 * lastPause : longest;
    }

    /// <summary>A member that still serves never stops trying.</summary>
    public static bool GivesUp(bool isStoreless, TimeSpan asked) => isStoreless && asked >= _storelessAskingMax;

    /// <summary>
    /// A copy of data that differs could give that data a majority. So the members that agree with a donor must
    /// outnumber the rest, even if all that are not compared yet should differ.
    /// </summary>
    private static string? RefusalByTally(List<Agreement> others, int ownVotes, bool hasAskerAgreed)
    {
        var agreeing = ownVotes + others.Count(static agreement => agreement == Agreement.Agrees);
        var differing = others.Count(static agreement => agreement == Agreement.Differs);
        var unknown = others.Count(static agreement => agreement == Agreement.Unknown);
        // A member that had the same data gets nothing new. The voters that lag may be waiting for its snapshot.
        if (differing == 0 && (unknown == 0 || hasAskerAgreed))
            return null;
        if (agreeing > differing + unknown)
            return null;
        return differing > 0 ? DataMayBeWrong : "its data has not been compared with that of the other members yet";
    }
}

/// <summary>What a process does after its start, or one of its lanes, has failed.</summary>
public enum AfterFailure
{
    Exit = 0,

    /// <summary>Starts the member again with its own store, and scrubs that store.</summary>
    StartAgain,

    /// <summary>Reads all of the store as a <see cref="StorelessNode"/>, and fetches another if that fails.</summary>
    Examine,

    /// <summary>Fetches another store as a <see cref="StorelessNode"/>. The failed starts are the evidence.</summary>
    Fetch,
}
