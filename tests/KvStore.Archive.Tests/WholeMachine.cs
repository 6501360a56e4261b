namespace KvStore.Archive.Tests;

/// <summary>Tests that run one after the other, when all others are over: they check the promised second.</summary>
[Trait("Machine", "quiet")]
[CollectionDefinition(nameof(WholeMachine), DisableParallelization = true)]
public sealed class WholeMachine;
