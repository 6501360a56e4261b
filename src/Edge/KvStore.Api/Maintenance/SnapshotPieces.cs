using System.Security.Cryptography;
using KvStore.EtcdFormat;
using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Yields the same pieces as <see cref="SnapshotImage.Pieces"/>, a batch at a time. While the caller sends a batch, one
/// thread hashes that batch, and another reads the next. Neither is a thread of the pool, which other calls need.
/// </summary>
internal static class SnapshotPieces
{
    /// <summary>Bytes per message, as in etcd. Clients show their progress by message.</summary>
    private const int PieceBytes = 32 << 10;

    /// <summary>
    /// A whole number of pieces. Hashing a batch takes about a millisecond, so waking the threads costs little.
    /// </summary>
    private const int BatchBytes = 16 * PieceBytes;

    /// <summary>
    /// Each piece is valid until the next one is requested. Once the enumerator is disposed, no thread reads the store.
    /// </summary>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(SnapshotImage image)
    {
        using var sum = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var pieces = image.DatabasePieces(PieceBytes).GetEnumerator();
        var filled = LargeArrays.Allocate(BatchBytes);
        var spare = LargeArrays.Allocate(BatchBytes);
        var reading = FillAsync(filled, pieces);
        var hashing = Task.CompletedTask;
        try
        {
            while (await reading.ConfigureAwait(false) is { IsEmpty: false } batch)
            {
                // The spare buffer holds the previous batch until that is hashed.
                await hashing.ConfigureAwait(false);
                hashing = BlockingWork.RunAsync(() => sum.AppendData(batch.Span));
                (filled, spare) = (spare, filled);
                reading = FillAsync(filled, pieces);
                for (var from = 0; from < batch.Length; from += PieceBytes)
                    yield return batch.Slice(from, Math.Min(PieceBytes, batch.Length - from));
            }

            await hashing.ConfigureAwait(false);
            yield return sum.GetHashAndReset();
        }
        finally
        {
            await Task.WhenAll(reading, hashing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Copies the next pieces to a buffer, and returns the filled part, which is empty at the end.</summary>
    private static Task<Memory<byte>> FillAsync(Memory<byte> buffer, IEnumerator<ReadOnlyMemory<byte>> pieces) =>
        BlockingWork.RunAsync(() =>
        {
            var length = 0;
            while (length < BatchBytes && pieces.MoveNext())
            {
                pieces.Current.CopyTo(buffer[length..]);
                length += pieces.Current.Length;
            }

            return buffer[..length];
        });
}
