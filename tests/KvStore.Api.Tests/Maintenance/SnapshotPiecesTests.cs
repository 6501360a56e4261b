using Google.Protobuf;
using KvStore.EtcdFormat;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;

namespace KvStore.Api.Tests;

public sealed class SnapshotPiecesTests
{
    private const int ValueBytes = 4000;

    /// <summary>Each value takes one page, so one of these files ends exactly with its second batch.</summary>
    [Fact]
    public async Task Pieces_OfFilesAroundTheEndOfABatch_AreThoseOfTheImage()
    {
        var lengths = new List<long>();
        for (var pairs = 230; pairs < 250; pairs++)
        {
            using var store = StoreOf(pairs, new SimulatedStoreOptions());
            var image = SnapshotImage.Of(store, static () => true)!;
            var pieces = await SnapshotPieces.ReadAsync(image).Select(TextOf).ToListAsync();
            pieces.Should().Equal(image.Pieces(32 << 10).Select(TextOf));
            lengths.Add(image.TotalBytes - SnapshotImage.SumBytes);
        }

        lengths.Should().Contain(1 << 20);

        static string TextOf(ReadOnlyMemory<byte> piece) => $"{piece.Length} {Crc32C.Of(piece.Span)}";
    }

    /// <summary>The store is closed next, which a running read would not survive.</summary>
    [Fact]
    public async Task Dispose_WhileTheNextBatchIsRead_WaitsForThatRead()
    {
        using var mayRead = new ManualResetEventSlim();
        var isBlocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stepsLeft = int.MaxValue;
        void BeforeScanStep()
        {
            if (--stepsLeft == 0)
            {
                isBlocked.SetResult();
                mayRead.Wait();
            }
        }

        using var store = StoreOf(pairs: 400, new SimulatedStoreOptions { BeforeScanStep = BeforeScanStep });
        var pieces = SnapshotPieces.ReadAsync(SnapshotImage.Of(store, static () => true)!).GetAsyncEnumerator();
        stepsLeft = 200;
        (await pieces.MoveNextAsync()).Should().BeTrue();
        await isBlocked.Task;

        var disposing = pieces.DisposeAsync().AsTask();

        var hasWaited = !disposing.IsCompleted;
        mayRead.Set();
        await disposing;
        hasWaited.Should().BeTrue();
    }

    private static IOrderedStore StoreOf(int pairs, SimulatedStoreOptions options)
    {
        var store = new SimulatedStoreProvider(new Prng(1), options).Open("db");
        var batch = new StoreBatch();
        for (var main = 2; main < 2 + pairs; main++)
        {
            var pair = new KeyValue
            {
                Key = ByteString.CopyFromUtf8($"key{main}"),
                CreateRevision = main,
                ModRevision = main,
                Version = 1,
                Value = ByteString.CopyFrom(new byte[ValueBytes]),
            };
            var revision = new ItemRevision(new Revision(main), 0);
            StoredRevisions.TryPut(batch, revision, isTombstone: false, pair.ToByteArray(), new ByteWriter(), out _);
        }

        store.Write(batch);
        return store;
    }
}
