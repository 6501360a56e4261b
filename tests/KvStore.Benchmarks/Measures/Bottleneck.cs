namespace KvStore.Benchmarks;

/// <summary>The reason why a row misses its target. The notes under the tables give a profile and the fixes that were tried.</summary>
/// <param name="What">In a few words.</param>
/// <param name="Heading">Of the note, at the end of <c>docs/BENCHMARKS.md</c>.</param>
internal sealed record Bottleneck(string What, string Heading)
{
    public static readonly Bottleneck Http2 = new("HTTP/2 of Kestrel", "Puts and transactions by many clients");
    public static readonly Bottleneck RoundTrip = new("the disk's sync and a round trip of HTTP/2", "Puts by one client");
    public static readonly Bottleneck EmptyCall = new("a call of Kestrel's that does nothing", "Ranges of one key");
    public static readonly Bottleneck SharedCores = new("two cores for three members and the clients", "Puts to three members");
    public static readonly Bottleneck SlowFew = new("the slowest twenty of 2,000 puts", "Stuck watchers");
    public static readonly Bottleneck HeldEvents = new("what each watcher is owed, and the collector's rhythm", "Stuck watchers");
    public static readonly Bottleneck Renewals = new("HTTP/2 and TLS", "Keep-alives");
    public static readonly Bottleneck Lists = new("TLS, HTTP/2 and the kernel", "Lists");
    public static readonly Bottleneck Buffers = new("what the first large answer leaves behind", "Memory of large answers");
    public static readonly Bottleneck Loading = new("reading the table and building the index", "Start with a million keys");
    public static readonly Bottleneck Merging = new("merging on two cores", "Puts beside a compaction");

    /// <summary>A link in Markdown, whose anchor is made as GitHub makes those of headings.</summary>
    public string Link => $"[{What}](#{string.Concat(Heading.ToLowerInvariant().Where(static letter => char.IsLetterOrDigit(letter) || letter is ' ' or '-')).Replace(' ', '-')})";
}
