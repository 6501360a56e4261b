namespace KvStore.Server.Tests;

/// <summary>
/// The collection for tests that measure latency, memory or processor time. They run one at a time, after the other
/// tests of all projects.
/// </summary>
[Trait("Machine", "quiet")]
[CollectionDefinition(nameof(WholeMachine), DisableParallelization = true)]
public sealed class WholeMachine;
