using System.Text;

namespace KvStore.Testing;

/// <summary>
/// Joins and splits a fuzzer's input that has several parts, such as the records of a log. The parts are divided by a
/// separator, which unlike a length prefix stays valid when the fuzzer inserts or removes bytes. The fuzz target adds
/// lengths and checksums itself.
/// </summary>
public static class Parts
{
    public const string Mark = "<||>";

    /// <summary>
    /// The number of parts is limited, because a fuzz target may create a page or a file for each part.
    /// </summary>
    private const int CountMax = 200;

    private static readonly byte[] _mark = Encoding.ASCII.GetBytes(Mark);

    public static byte[] Join(params IEnumerable<byte[]> parts) =>
        [.. parts.SelectMany(static (part, i) => i == 0 ? part : _mark.Concat(part))];

    public static byte[] Join(params IEnumerable<string> parts) => Join(parts.Select(Encoding.UTF8.GetBytes));

    /// <summary>Splits the input at the separators. Returns at least one part.</summary>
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
