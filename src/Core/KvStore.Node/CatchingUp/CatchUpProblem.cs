namespace KvStore.Node;

/// <summary>Why a snapshot has failed, or why a member cannot catch up. The numbers are on the wire.</summary>
public enum CatchUpProblem : byte
{
    None = 0,

    /// <summary>The receiver does not know the transfer, as after its restart, or has given no reason.</summary>
    Refused = 1,
    NoAnswer = 2,
    MemberDiskFull = 3,

    /// <summary>The leader cannot make a copy of its store, usually because its disk is full.</summary>
    LeaderDiskFull = 4,

    /// <summary>The alarm CORRUPT casts doubt on the leader's data, or the leader is outvoted (DAMAGE-8).</summary>
    LeaderSuspected = 5,
    Damaged = 6,
    NoProgress = 7,
    TooSlow = 8,
    LogGone = 9,
    LeaderDamaged = 10,
}

public static class CatchUpProblems
{
    /// <summary>The problem's name in metric labels and log fields.</summary>
    public static string Name(this CatchUpProblem problem) =>
        problem switch
        {
            CatchUpProblem.None => "",
            CatchUpProblem.Refused => "refused",
            CatchUpProblem.NoAnswer => "no-answer",
            CatchUpProblem.MemberDiskFull => "member-disk-full",
            CatchUpProblem.LeaderDiskFull => "leader-disk-full",
            CatchUpProblem.LeaderSuspected => "leader-corrupt",
            CatchUpProblem.Damaged => "damaged",
            CatchUpProblem.NoProgress => "no-progress",
            CatchUpProblem.TooSlow => "too-slow",
            CatchUpProblem.LogGone => "log-gone",
            CatchUpProblem.LeaderDamaged => "leader-damaged",
            _ => throw new ArgumentOutOfRangeException(nameof(problem)),
        };

    /// <summary>Says what is wrong, and what to do.</summary>
    public static string Text(this CatchUpProblem problem) =>
        problem switch
        {
            CatchUpProblem.None => "",
            CatchUpProblem.Refused => "the member has refused or lost the snapshot; read its log",
            CatchUpProblem.NoAnswer =>
                "the member does not answer or is stalled; check that it runs, its disk, and the network between the peer URLs",
            CatchUpProblem.MemberDiskFull =>
                "the member has not enough disk space for the snapshot; free space on its disk",
            CatchUpProblem.LeaderDiskFull =>
                "the leader cannot make a copy of its store; free space on its disk, or read the cause in its log",
            CatchUpProblem.LeaderSuspected =>
                "the leader's data may be wrong; remove the member that differs, and disarm the alarm CORRUPT if it is raised",
            CatchUpProblem.Damaged =>
                "the snapshot has failed the member's checks; read its log, and compare the hashes of the other members",
            CatchUpProblem.NoProgress =>
                "the member answers but accepts no data; check its disk and its log, and the network between the peer URLs",
            CatchUpProblem.TooSlow =>
                "clients write as fast as the member receives; give it a faster link or disk, or write less",
            CatchUpProblem.LogGone =>
                "the leader could not keep the log after the last snapshot; free space on its disk, or raise --snapshot-catchup-entries",
            CatchUpProblem.LeaderDamaged =>
                "the leader cannot read its store; it repairs the store or hands over the leadership, and its log has the cause",
            _ => throw new ArgumentOutOfRangeException(nameof(problem)),
        };
}
