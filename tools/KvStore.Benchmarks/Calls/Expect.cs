using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>Fails a turn whose answer is wrong, because a call that does nothing would look cheap.</summary>
internal static class Expect
{
    /// <summary>Returns the count.</summary>
    public static long Count(long found, long expected, string things) =>
        found == expected
            ? found
            : throw new InvalidOperationException(Invariant($"expected {expected} {things}, but got {found}"));

    public static void That(bool holds, string expectation)
    {
        if (!holds)
            throw new InvalidOperationException($"expected that {expectation}");
    }
}
