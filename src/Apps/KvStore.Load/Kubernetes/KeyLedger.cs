using System.Diagnostics;
using static System.FormattableString;

namespace KvStore.Load;

/// <summary>
/// The last acknowledged write of each key of one resource, against which every read is checked. A key has one write at
/// a time. Each key that the run has ever written takes 32 bytes. Thread-safe.
/// </summary>
internal sealed class KeyLedger(long capacity, Func<long, string> nameOf, KubernetesTally tally)
{
    private readonly Lock _lock = new();
    private readonly KnownKey[] _keys = new KnownKey[capacity];

    public long Capacity => capacity;

    public KnownKey this[long number]
    {
        get
        {
            lock (_lock)
                return _keys[number];
        }
    }

    /// <param name="number">The object.</param>
    /// <param name="version">What the put has written.</param>
    /// <param name="expires">The timestamp of its lease's earliest expiry; 0 without a lease.</param>
    public void OnPut(long number, ObjectVersion version, long expires)
    {
        lock (_lock)
            _keys[number] = new KnownKey { Version = version, Expires = expires };
    }

    /// <summary>Notes that the key may be deleted from now on. Call this before the delete is sent.</summary>
    public void OnDeleting(long number)
    {
        lock (_lock)
            _keys[number] = _keys[number] with { MayBeDeleted = true };
    }

    public void OnDeleted(long number)
    {
        lock (_lock)
            _keys[number] = new KnownKey { MayBeDeleted = true, IsDeleted = true };
    }

    /// <summary>
    /// Records a failed write, which may still take effect until the key's next acknowledged write. It cannot later,
    /// because its comparison of the mod revision then fails.
    /// </summary>
    public void OnFailed(long number)
    {
        lock (_lock)
            _keys[number] = _keys[number] with { MayBeNewer = true };
    }

    /// <summary>Checks a linearizable read that may have overlapped with writes.</summary>
    /// <param name="number">The object.</param>
    /// <param name="before">What was known before the read was sent.</param>
    /// <param name="found">The answer.</param>
    public void CheckRead(long number, KnownKey before, ObjectVersion found) =>
        Check(number, before with { MayBeNewer = true, MayBeDeleted = this[number].MayBeDeleted }, found);

    /// <summary>
    /// Checks a read that was made while no write of the key was running. The version found then becomes the expected
    /// one, so that a fault is counted only once.
    /// </summary>
    public void CheckAndAdopt(long number, ObjectVersion found)
    {
        lock (_lock)
        {
            Check(number, _keys[number], found);
            _keys[number] = _keys[number] with { Version = found };
        }
    }

    private void Check(long number, KnownKey known, ObjectVersion found)
    {
        if (FaultOf(known, found) is not { } fault)
            return;
        var acknowledged =
            known.IsDeleted ? "its delete"
            : known.Version.Revision == 0 ? "no write"
            : Invariant($"revision {known.Version.Revision}");
        var seen =
            found.Revision == 0 ? "is missing"
            : found.Revision == known.Version.Revision ? "has another value"
            : Invariant($"has revision {found.Revision}");
        tally.Found(fault, $"{nameOf(number)} {seen}, but {acknowledged} was acknowledged");
    }

    private static FaultKind? FaultOf(KnownKey known, ObjectVersion found)
    {
        if (found.Revision == 0)
        {
            var mayBeGone = known.MayBeDeleted || (known.Expires != 0 && Stopwatch.GetTimestamp() >= known.Expires);
            return known.Version.Revision == 0 || mayBeGone ? null : FaultKind.MissingWrite;
        }

        if (known.IsDeleted || found.Revision < known.Version.Revision)
            return FaultKind.MissingWrite;
        var isPossible =
            found.Revision == known.Version.Revision
                ? found.Stamp == known.Version.Stamp
                : known.MayBeNewer && found.Stamp != ObjectValues.Damaged;
        return isPossible ? null : FaultKind.WrongValue;
    }
}

/// <summary>
/// The mod revision of a key and the stamp of its value. The default means that the key does not exist.
/// </summary>
internal readonly record struct ObjectVersion(long Revision, long Stamp);

/// <summary>The state of a key, according to the responses to its writes.</summary>
internal readonly record struct KnownKey(
    ObjectVersion Version,
    long Expires,
    bool MayBeNewer,
    bool MayBeDeleted,
    bool IsDeleted
);
