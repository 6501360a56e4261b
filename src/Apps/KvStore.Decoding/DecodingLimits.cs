namespace KvStore.Decoding;

/// <summary>
/// Bounds the time, the memory and the stack that one value may take. A value past a limit is shown as bytes.
/// An instance counts the parts of one value while it is read.
/// </summary>
internal sealed class DecodingLimits
{
    /// <summary>The size limit for a value to decode: ten times what etcd accepts by default.</summary>
    public const int ValueBytesMax = 16 << 20;

    /// <summary>Maximum nesting depth. Large custom resource schemas have about 40 levels.</summary>
    public const int DepthMax = 100;

    /// <summary>
    /// Maximum number of fields and list items in one value. Each takes about 100 bytes of memory, but as little as two
    /// bytes of input.
    /// </summary>
    public const int PartsMax = 500_000;

    /// <summary>
    /// Maximum bytes of indentation in the output. For a deeply nested value, it can be 200 times the input.
    /// </summary>
    public const int IndentationMax = 64 << 20;

    private int _parts;

    /// <summary>Counts a field or an item. The value itself has depth 1.</summary>
    public void Count(int depth)
    {
        if (depth > DepthMax)
            throw new UndecodableException($"nested deeper than {DepthMax} levels");
        if (++_parts > PartsMax)
            throw new UndecodableException($"more than {PartsMax} fields");
    }

    public static void CheckIndentation(Tree tree)
    {
        if (Indentation(tree, 0) > IndentationMax)
            throw new UndecodableException("too large to format");
    }

    /// <summary>
    /// An upper bound for the output's indentation in bytes: each field or item may begin two lines of JSON, and each
    /// space or line break a line of YAML.
    /// </summary>
    private static long Indentation(Tree tree, long depth) =>
        (8 * depth)
        + tree switch
        {
            TreeMap map => map.Fields.Sum(field => Breaks(field.Key, depth + 1) + Indentation(field.Value, depth + 1)),
            TreeList list => list.Items.Sum(item => Indentation(item, depth + 1)),
            TreeText text => Breaks(text.Text, depth),
            _ => 0,
        };

    private static long Breaks(string text, long depth) =>
        2 * depth * (text.AsSpan().Count(' ') + text.AsSpan().Count('\n'));
}

/// <summary>The value is damaged or past a limit. The message never quotes the value, which may be a Secret.</summary>
internal sealed class UndecodableException(string problem) : Exception(problem);
