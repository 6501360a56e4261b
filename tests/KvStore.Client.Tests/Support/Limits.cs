using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>The timeouts of tests that wait for an expected event.</summary>
internal static class Limits
{
    public static CancellationToken Patient() => new CancellationTokenSource(Timeouts.Usual).Token;
}
