using System.Buffers;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>A pair in memory spares the probe its thread, but must never hide a failing disk.</summary>
public sealed class StoreProbeTests : IDisposable
{
    private readonly CachingStore _store = new();
    private readonly InstantNode _node;
    private readonly StoreProbe _probe;

    public StoreProbeTests()
    {
        var calls = new PendingCalls(new ApiOptions { Time = new FakeTimeProvider() });
        _node = new InstantNode(calls, _store);
        _node.Apply(CommandKind.Put, KvServiceTests.Put("key", "value"));
        _probe = new StoreProbe(_node);
    }

    [Fact]
    public async Task PairInMemory_IsReadOnTheCallersThread()
    {
        _store.HasPairsInMemory = true;
        _store.AtDiskRead = static () => throw new StorageException("the disk was read");

        var reading = _probe.ReadAsync();

        reading.IsCompleted.Should().BeTrue();
        (await reading).Should().BeNull();
    }

    [Fact]
    public async Task PairOnAFailingDisk_FailsTheProbe_UntilTheDiskWorks()
    {
        _store.AtDiskRead = static () => throw new StorageException("the file is lost");
        (await _probe.ReadAsync()).Should().Be("the file is lost");

        _store.AtDiskRead = null;
        (await _probe.ReadAsync()).Should().BeNull();
    }

    [Fact]
    public async Task HangingDisk_FailsTheProbe_EvenIfTheNextPairIsInMemory()
    {
        var diskAnswers = new TaskCompletionSource();
        _store.AtDiskRead = diskAnswers.Task.Wait;
        try
        {
            (await _probe.ReadAsync()).Should().Be(StoreProbe.NoAnswer);

            _store.HasPairsInMemory = true;
            (await _probe.ReadAsync()).Should().Be(StoreProbe.NoAnswer);
        }
        finally
        {
            diskAnswers.SetResult();
        }

        await Until.TrueAsync(async () => await _probe.ReadAsync() is null);
    }

    public void Dispose()
    {
        _node.Dispose();
        _store.Dispose();
    }

    private sealed class CachingStore : IOrderedStore
    {
        private readonly IOrderedStore _inner = new SimulatedStoreProvider(new Prng(1), new()).Open("db");

        public bool HasPairsInMemory { get; set; }

        public Action? AtDiskRead { get; set; }

        public StoreSizes Sizes => _inner.Sizes;

        public bool TryGetFromMemory(ReadOnlySpan<byte> key, IBufferWriter<byte> destination) =>
            HasPairsInMemory && _inner.TryGet(key, destination);

        public bool TryGet(ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
        {
            AtDiskRead?.Invoke();
            return _inner.TryGet(key, destination);
        }

        public void Write(StoreBatch batch) => _inner.Write(batch);

        public IStoreScan Scan(ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive) =>
            _inner.Scan(fromInclusive, toExclusive);

        public void Flush() => _inner.Flush();

        public void Checkpoint(string directory) => _inner.Checkpoint(directory);

        public void Dispose() => _inner.Dispose();
    }
}
