using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The replicated state that operators change: members, alarms and authentication. The tables are immutable and
/// compared by reference.
/// </summary>
public readonly record struct ClusterFacts(MemberTable Members, AlarmTable Alarms, AuthTable Auth);
