namespace KvStore.Node;

/// <summary>Why a snapshot has failed, or why a member cannot catch up. The numbers are on the wire.</summary>
public enum CatchUpProblem : byte
{
    None = 0,

    /// <summary>The receiver does not know the transfer, as after its restart, or has given no reason.</summary>
    Refused = 1,
    NoAnswer = 2,
    MemberDiskFull = 3,
    LeaderDiskFull = 4,
    LeaderSuspected = 5,
    Damaged = 6,
}

/// <summary>The words for each <see cref="CatchUpProblem"/>.</summary>
public static class CatchUpProblems
{
    /// <summary>What is wrong, and what to do.</summary>
    public static string Text(this CatchUpProblem problem) => problem switch
    {
        CatchUpProblem.None => "",
        CatchUpProblem.Refused => "the member has refused or lost the snapshot; read its log",
        CatchUpProblem.NoAnswer => "the member does not answer; check that it runs, and check the network between the peer URLs",
        CatchUpProblem.MemberDiskFull => "the member has not enough disk space for the snapshot; free space on its disk",
        CatchUpProblem.LeaderDiskFull => "the leader has not enough disk space for a copy of the store; free space on its disk",
        CatchUpProblem.LeaderSuspected => "the leader's data may be wrong (alarm CORRUPT); remove the member that differs, and disarm the alarm",
        CatchUpProblem.Damaged => "the snapshot has failed the member's checks; read its log, and compare the hashes of the other members",
        _ => throw new ArgumentOutOfRangeException(nameof(problem)),
    };
}
