namespace KvStore.Node;

/// <summary>The state of a member that any thread may read.</summary>
internal sealed record PublishedState(StatusPublisher Status, PublishedStore Store, Vitals Vitals);
