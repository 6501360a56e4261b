using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Detects how an unreadable snapshot was altered in transfer, so that its owner does not give up on an intact backup.
/// </summary>
internal static class AlteredSnapshot
{
    /// <summary>A snapshot's length without its trailing hash is a multiple of this.</summary>
    private const int SectorBytes = 512;
    private const int SumBytes = 32;

    /// <summary>
    /// Bytes to inspect for converted line ends. Each stored key-value pair begins with a line feed, so this sample has
    /// many.
    /// </summary>
    private const int SampleBytes = 1 << 20;

    private const string CopyAgain = "copy the original again as a binary file";

    /// <summary>
    /// Says how the file was altered and how to repair it, as the rest of a sentence that begins with the file's name.
    /// Null if nothing is detected.
    /// </summary>
    public static string? CauseOf(IFile file)
    {
        var sample = new byte[Math.Min(file.Length, SampleBytes)].AsSpan();
        file.ReadAt(0, sample);
        return SavedFiles.PackingOf(sample)
            ?? sample switch
            {
                [0xEF, 0xBB, 0xBF, ..] =>
                    $"begins with a byte-order mark, so it was saved as text; remove the mark with `tail -c +4`, or {CopyAgain}",
                [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..] =>
                    $"was saved as text in UTF-16, as > does in PowerShell; {CopyAgain}",
                // The first bbolt page's header and magic number, in base64.
                _ when sample.StartsWith("AAAAAAAAAAAEAAAAAAAAAO3a"u8) =>
                    "is encoded in base64; decode it with `base64 -di`",
                _ => sample is [0, ..] ? OfLineEnds(file, sample) : null,
            };
    }

    private static string? OfLineEnds(IFile file, ReadOnlySpan<byte> sample)
    {
        var extraBytes = (file.Length % SectorBytes) - SumBytes;
        if (
            extraBytes is not (0 or -SumBytes)
            && sample.Count("\r\n"u8) is > 0 and var lineEnds
            && lineEnds == sample.Count((byte)'\n')
        )
            return $"has got the line ends CRLF, as from a terminal (`docker exec -t`) or a transfer as text; {CopyAgain}";
        if (extraBytes is not (1 or 2))
            return null;
        var extra = new byte[extraBytes];
        file.ReadAt(file.Length - extraBytes, extra);
        return extra is [(byte)'\n'] or [(byte)'\r', (byte)'\n']
            ? FormattableString.Invariant(
                $"has a line break after its end; remove that with `truncate -s -{extraBytes}`"
            )
            : null;
    }
}
