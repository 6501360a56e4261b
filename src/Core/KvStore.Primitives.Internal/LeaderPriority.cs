namespace KvStore.Primitives;

/// <summary>How much a member is preferred as the leader. It never decides a vote or a commit (RAFT-22).</summary>
public static class LeaderPriority
{
    /// <summary>The member leads only if no other member can.</summary>
    public const int LastResort = 0;

    public const int Default = 1;

    public const int Max = 100;
}
