namespace KvStore.Simulation;

/// <summary>Takes the findings of the checks, in a simulated run or for a history of real clients.</summary>
public interface IVerdict
{
    /// <summary>Reports a failed check. Only the first failure is kept.</summary>
    void Fail(string what);

    /// <summary>Counts a rare case, so that a run can show that it was tested.</summary>
    void Sometimes(string path);
}
