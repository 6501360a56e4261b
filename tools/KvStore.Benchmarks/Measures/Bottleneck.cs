namespace KvStore.Benchmarks;

/// <summary>The known reason why a row misses its target on two cores.</summary>
/// <param name="What">In a few words.</param>
internal sealed record Bottleneck(string What)
{
    /// <summary>See docs/internals/PERFORMANCE.md, "One request".</summary>
    public static readonly Bottleneck Http2 = new("HTTP/2 of Kestrel");

    /// <summary>See docs/internals/PERFORMANCE.md, "Copies of a value".</summary>
    public static readonly Bottleneck RoundTrip = new("the disk's sync and a round trip of HTTP/2");

    public static readonly Bottleneck EmptyCall = new("a call of Kestrel's that does nothing");

    /// <summary>
    /// Every member applies every put. So the processor time shows more of the difference than the rate does.
    /// </summary>
    public static readonly Bottleneck SharedCores = new("two cores for three members and the clients");

    /// <summary>Single pauses decide the 99th percentile. The watchers add no work to a put.</summary>
    public static readonly Bottleneck SlowFew = new("the slowest twenty of 2,000 puts");

    /// <summary>
    /// Each stream has a buffer of 64 KB. Further growth is garbage of the puts, until the next collection.
    /// </summary>
    public static readonly Bottleneck HeldEvents = new("what each watcher is owed, and the collector's rhythm");

    /// <summary>
    /// Renewals share the question to the leader (ADR 0046), but each answer needs a frame, a TLS record and often a
    /// system call.
    /// </summary>
    public static readonly Bottleneck Renewals = new("HTTP/2 and TLS");

    /// <summary>
    /// A value is copied eight times on its way to the client. RocksDB searches for each value, because it stores them
    /// by revision. See docs/internals/PERFORMANCE.md, "Copies of a value".
    /// </summary>
    public static readonly Bottleneck Lists = new("a search for each value, copies, TLS and the kernel");

    /// <summary>Later streams raise the memory no further: a stream holds two pieces of 3 MB at most.</summary>
    public static readonly Bottleneck Buffers = new("what the first large answer leaves behind");

    /// <summary>See docs/internals/PERFORMANCE.md, "Start".</summary>
    public static readonly Bottleneck Loading = new("reading the table and building the index");

    /// <summary>
    /// Pauses between the steps of a compaction keep most puts as fast as without one. RocksDB's merges delay the
    /// slowest hundredth.
    /// </summary>
    public static readonly Bottleneck Merging = new("merging on two cores");
}
