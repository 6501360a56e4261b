using System.Globalization;

namespace KvStore.RocksDb;

/// <summary>
/// Chooses how much a flush or a merge moves at once, from how long the log's syncs take on the same volume (ADR 0079).
/// A sync waits behind one such piece, so small pieces are better for it. But only one piece moves in each round trip
/// to the volume, so a volume that is far or overloaded gets large pieces. Thread-safe.
/// </summary>
public sealed class TablePacing
{
    /// <summary>This takes 2 ms at 125 MB/s.</summary>
    internal const int SmallPieceBytes = 256 << 10;

    internal const int LargePieceBytes = 1 << 20;

    private const int SyncsPerChoice = 128;

    /// <summary>Syncs that wait behind a piece are slow on any volume, so a quarter of quick ones suffices.</summary>
    private const int QuickSyncsToShrink = SyncsPerChoice / 4;

    /// <summary>Much lower than <see cref="QuickSyncsToShrink"/>, because each change costs the store a sync.</summary>
    private const int QuickSyncsToStaySmall = SyncsPerChoice / 16;

    /// <summary>With a round trip of this length, small pieces still move 64 MB a second.</summary>
    private static readonly TimeSpan _quickSyncMax = TimeSpan.FromMilliseconds(4);

    private readonly Lock _lock = new();
    private int _syncs;
    private int _quickSyncs;
    private volatile int _pieceBytes = LargePieceBytes;

    internal int PieceBytes => _pieceBytes;

    public void OnLogSynced(TimeSpan took)
    {
        lock (_lock)
        {
            _syncs++;
            _quickSyncs += took <= _quickSyncMax ? 1 : 0;
            if (_syncs < SyncsPerChoice)
                return;
            var needed = _pieceBytes == SmallPieceBytes ? QuickSyncsToStaySmall : QuickSyncsToShrink;
            _pieceBytes = _quickSyncs >= needed ? SmallPieceBytes : LargePieceBytes;
            _syncs = 0;
            _quickSyncs = 0;
        }
    }

    /// <summary>
    /// The options of the database for pieces of this size. RocksDB looks for a due piece only when it empties its
    /// buffer (writable_file_writer.cc). So the threshold must be below the buffer's size, or a piece would have two
    /// buffers. A merge reads two pieces at once, as it does by default.
    /// </summary>
    internal static (string Name, string Value)[] Options(int pieceBytes) =>
        [
            ("strict_bytes_per_sync", "true"),
            ("writable_file_max_buffer_size", Text(pieceBytes)),
            ("bytes_per_sync", Text(pieceBytes / 2)),
            ("compaction_readahead_size", Text(2 * pieceBytes)),
        ];

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
