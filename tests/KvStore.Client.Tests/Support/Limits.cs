namespace KvStore.Client.Tests;

/// <summary>The timeouts of tests that wait for an expected event.</summary>
internal static class Limits
{
    /// <summary>
    /// This timeout is long enough for an overloaded machine. On an idle machine, the waits take milliseconds.
    /// </summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    public static CancellationToken Patient() => new CancellationTokenSource(Patience).Token;
}
