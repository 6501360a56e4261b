namespace KvStore.Simulation;

/// <summary>
/// Simulates the crash of a member's process. Product code never catches this exception: it is neither a storage
/// failure nor a broken invariant.
/// </summary>
public sealed class SimulatedCrashException : Exception
{
    public SimulatedCrashException()
        : base("the simulated process has ended") { }
}
