namespace KvStore.Server.Tests;

/// <summary>
/// Tests that run one after the other, when all others are over, of this project and of the others: gaps in a load,
/// memory and processor time are theirs to check.
/// </summary>
[Trait("Machine", "quiet")]
[CollectionDefinition(nameof(WholeMachine), DisableParallelization = true)]
public sealed class WholeMachine;
