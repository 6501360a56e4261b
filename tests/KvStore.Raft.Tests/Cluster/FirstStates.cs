using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>
/// Initial raft states for members that have never run. They omit the membership entries that BootstrapPlan writes.
/// </summary>
internal static class FirstStates
{
    extension(RaftState)
    {
        /// <summary>
        /// All founding members start after the same first entry (index 1, term 1), which contains their membership and
        /// is never sent.
        /// </summary>
        public static RaftState Founding(Membership founders) =>
            new()
            {
                HardState = new HardState(new Term(1), MemberId.None, new LogIndex(1)),
                Start = new SnapshotMetadata(new LogIndex(1), new Term(1), founders),
                Entries = [],
                Applied = new LogIndex(1),
                Membership = founders,
            };

        /// <summary>
        /// The state of a member that joins a running cluster. It lacks entry 1, which is never replicated, so the
        /// leader sends it a snapshot first.
        /// </summary>
        public static RaftState Joining() =>
            new()
            {
                HardState = default,
                Start = new SnapshotMetadata(LogIndex.Zero, Term.Zero, Membership.Empty),
                Entries = [],
                Applied = LogIndex.Zero,
                Membership = Membership.Empty,
            };
    }
}
