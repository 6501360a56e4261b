namespace KvStore.Simulation;

/// <summary>
/// Receives failures and coverage counts from the checkers, both in simulations and in runs with real clients.
/// </summary>
public interface IVerdict
{
    /// <summary>Reports a failed check. Only the first failure is kept.</summary>
    void Fail(string what);

    /// <summary>Counts a rare case, so that a run can show that it was tested.</summary>
    void Sometimes(string path);
}
