namespace KvStore.Archive.Tests;

/// <summary>
/// These tests run one at a time, after all other tests, because they measure the promise that the archive lags by at
/// most a second.
/// </summary>
[Trait("Machine", "quiet")]
[CollectionDefinition(nameof(WholeMachine), DisableParallelization = true)]
public sealed class WholeMachine;
