using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>The contents of a log when it was opened.</summary>
public sealed record WalRecovery
{
    public required WalIdentity Identity { get; init; }

    public required HardState HardState { get; init; }

    /// <summary>
    /// The position just before the first of <see cref="Entries"/>. It is the last snapshot mark, unless the log has
    /// more than <see cref="WalOptions.LoadedBytesMax"/>.
    /// </summary>
    public required WalSnapshot Start { get; init; }

    /// <summary>
    /// The index of the last snapshot mark. Entries between it and <see cref="Start"/> are committed, and only on disk.
    /// </summary>
    public LogIndex Mark { get; init; }

    /// <summary>
    /// The terms of the entries that are only on disk (those up to <see cref="Start"/>), as pairs of a term's first
    /// index and the term. The first pair describes the entry just before the log's first entry.
    /// </summary>
    public IReadOnlyList<(LogIndex First, Term Term)> EarlierTerms { get; init; } = [];

    /// <summary>The entries after <see cref="Start"/>, without a gap.</summary>
    public required IReadOnlyList<LogEntry> Entries { get; init; }

    /// <summary>True if the directory had no log, so a new one was created.</summary>
    public required bool WasEmpty { get; init; }

    /// <summary>
    /// The number of bytes of unacknowledged records removed from the end. Zero if the end was clean.
    /// </summary>
    public required long RepairedBytes { get; init; }

    /// <summary>
    /// Says how the log has lost its end, or is null. Set only with <see cref="WalOptions.AcceptsLostEnd"/>.
    /// </summary>
    public string? LostEnd { get; init; }

    /// <summary>True if <see cref="LostEnd"/> is damage (<see cref="WalOptions.EndsAtDamageAfter"/>).</summary>
    public bool EndsAtDamage { get; init; }

    /// <summary>The last damage that was skipped (<see cref="WalOptions.SkipsOldDamage"/>), or null.</summary>
    public StorageException? SkippedDamage { get; init; }

    /// <summary>
    /// The index of the last snapshot mark in the files. It is below <see cref="Mark"/> if damage has cost later
    /// entries.
    /// </summary>
    public LogIndex WrittenMark { get; init; }
}

/// <summary>
/// The member and cluster of a log. It is in the head of every segment, so that a directory moved to another member is
/// refused.
/// </summary>
public sealed record WalIdentity(ClusterId Cluster, MemberId Member)
{
    public override string ToString() => $"member {Member} of cluster {Cluster}";
}

/// <summary>
/// The entry after which a starting member reads the log. With index zero, it reads from the first entry.
/// </summary>
public sealed record WalSnapshot(LogIndex Index, Term Term)
{
    public static readonly WalSnapshot None = new(LogIndex.Zero, Term.Zero);
}

/// <summary>
/// The effect of removing the oldest segment: the log then starts after <paramref name="Index"/>, and shrinks from
/// <paramref name="BytesBefore"/> to <paramref name="BytesAfter"/>.
/// </summary>
public readonly record struct WalCut(LogIndex Index, long BytesBefore, long BytesAfter);
