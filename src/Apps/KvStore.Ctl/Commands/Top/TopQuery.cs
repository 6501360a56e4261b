using Google.Protobuf;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>What `top` shows. The limits are those of top.proto.</summary>
internal sealed record TopQuery
{
    public const int DepthMax = 32;
    public const int PrefixBytesMax = 254;
    public const int DelimiterBytesMax = 16;

    public static readonly string[] Sorts =
    [
        "busy",
        "writes",
        "reads",
        "keys",
        "bytes",
        "growth",
        "watchers",
        "new-watchers",
    ];

    public ByteString Prefix { get; init; } = ByteString.Empty;

    public ByteString Delimiter { get; init; } = ByteString.CopyFromUtf8("/");

    public int Depth { get; init; } = 1;

    public int WindowSeconds { get; init; } = 10;

    /// <summary>Maximum number of rows in each table. 0: all.</summary>
    public int Rows { get; init; } = 20;

    /// <summary>One of <see cref="Sorts"/>.</summary>
    public string Sort { get; init; } = "busy";

    /// <exception cref="CtlException">A value of the query is invalid.</exception>
    public TopRequest ToRequest()
    {
        var problem = this switch
        {
            { Prefix.Length: > PrefixBytesMax } => "the prefix must have fewer than 255 bytes",
            { Delimiter.Length: 0 or > DelimiterBytesMax } => "--delimiter must have 1 to 16 bytes",
            { Depth: < 1 or > DepthMax } => $"--depth must be 1 to {DepthMax}",
            { WindowSeconds: < 1 or > 300 } => "--window must be 1s to 5m",
            { Rows: < 0 } => "--rows must not be negative",
            _ => Sorts.Contains(Sort) ? null : $"--sort must be one of {string.Join(", ", Sorts)}",
        };
        if (problem is not null)
            throw CtlException.BadArguments(problem);
        return new TopRequest
        {
            Prefix = Prefix,
            Delimiter = Delimiter,
            Depth = Depth,
            WindowSeconds = WindowSeconds,
        };
    }
}
