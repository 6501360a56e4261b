using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvStore.Primitives;

/// <summary>
/// Checks Core's invariants, in production too. A broken one makes the process's state untrustworthy, so only the
/// composition root handles the exception: it stops the process.
/// </summary>
public static class Check
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void That([DoesNotReturnIf(false)] bool condition, string invariant)
    {
        if (!condition)
            Broken(invariant);
    }

    [DoesNotReturn]
    public static void Broken(string invariant) => throw new InvariantBrokenException(invariant);
}

/// <summary>An invariant of the process is broken. Do not catch this to continue: the process stops.</summary>
public sealed class InvariantBrokenException : Exception
{
    public InvariantBrokenException() { }

    public InvariantBrokenException(string invariant)
        : base("invariant broken: " + invariant) { }

    public InvariantBrokenException(string invariant, Exception inner)
        : base("invariant broken: " + invariant, inner) { }
}
