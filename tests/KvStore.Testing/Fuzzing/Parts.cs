using System.Text;

namespace KvStore.Testing;

/// <summary>
/// An input of a fuzzer that has several parts, such as the records of a log. A mark stands between them. Unlike a
/// length, it stays right when the fuzzer inserts or removes bytes. The target then adds lengths and checksums itself.
/// </summary>
public static class Parts
{
    public const string Mark = "<||>";

    /// <summary>A target may make a page or a file of each part.</summary>
    private const int CountMax = 200;

    private static readonly byte[] _mark = Encoding.ASCII.GetBytes(Mark);

    public static byte[] Join(params IEnumerable<byte[]> parts) =>
        [.. parts.SelectMany(static (part, i) => i == 0 ? part : _mark.Concat(part))];

    public static byte[] Join(params IEnumerable<string> parts) => Join(parts.Select(Encoding.UTF8.GetBytes));

    /// <summary>There is at least one part.</summary>
    public static List<byte[]> Split(ReadOnlySpan<byte> input)
    {
        var parts = new List<byte[]>();
        for (
            int end;
            parts.Count < CountMax && (end = input.IndexOf(_mark)) >= 0;
            input = input[(end + _mark.Length)..]
        )
            parts.Add(input[..end].ToArray());
        parts.Add(input.ToArray());
        return parts;
    }
}
