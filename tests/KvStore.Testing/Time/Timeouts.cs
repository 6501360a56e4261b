namespace KvStore.Testing;

/// <summary>
/// How long a test waits for an event that must come. These limits only turn a hang into a failure, so they are far
/// above the usual times, also on a busy machine. A time that a test asserts belongs into that test.
/// </summary>
public static class Timeouts
{
    /// <summary>For an event inside the test's own process, such as a message over loopback.</summary>
    public static TimeSpan Shortest { get; } = TimeSpan.FromSeconds(20);

    /// <summary>For a call to a server that is already running.</summary>
    public static TimeSpan Shorter { get; } = TimeSpan.FromSeconds(30);

    /// <summary>For a call that may meet an election or a restart. Use this limit if in doubt.</summary>
    public static TimeSpan Usual { get; } = TimeSpan.FromMinutes(1);

    /// <summary>For the start of processes, or a command that makes many calls.</summary>
    public static TimeSpan Longer { get; } = TimeSpan.FromMinutes(2);

    /// <summary>For a fault together with the cluster's recovery from that fault.</summary>
    public static TimeSpan Longest { get; } = TimeSpan.FromMinutes(4);
}
