namespace KvStore.Testing;

/// <summary>Flags for kvctl and etcdctl.</summary>
public static class CtlWords
{
    /// <summary>
    /// Returns the flags for reachable endpoints. The default timeouts of 2 and 5 s are too short for a busy machine.
    /// </summary>
    public static string[] At(string endpoints) =>
        ["--endpoints", endpoints, "--dial-timeout=50s", "--command-timeout=50s"];
}
