using System.Buffers;
using System.Security.Cryptography;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Writes bytes to a stream, and computes their SHA-256. One batch is hashed and written in the background while the
/// caller fills the next. The disk of a file begins to write each batch at once, so a final sync has little to do.
/// </summary>
internal sealed class HashingWriter(Stream output, CancellationToken stopping) : IAsyncDisposable
{
    /// <summary>Hashing a batch takes a few milliseconds, so waking the threads costs little.</summary>
    private const int BatchBytes = 1 << 20;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private ArrayBufferWriter<byte> _filling = new(BatchBytes);
    private ArrayBufferWriter<byte> _leaving = new(BatchBytes);
    private Task _background = Task.CompletedTask;

    public async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes)
    {
        _filling.Write(bytes.Span);
        if (_filling.WrittenCount >= BatchBytes)
            await BeginBatchAsync();
    }

    /// <summary>Waits until the stream has all bytes, and returns their hash.</summary>
    public async Task<byte[]> FinishAsync()
    {
        await BeginBatchAsync();
        await _background;
        return _hash.GetHashAndReset();
    }

    public async ValueTask DisposeAsync()
    {
        await _background.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _hash.Dispose();
    }

    private async Task BeginBatchAsync()
    {
        await _background;
        (_filling, _leaving) = (_leaving, _filling);
        _filling.ResetWrittenCount();
        var batch = _leaving.WrittenMemory;
        var hashing = Task.Run(() => _hash.AppendData(batch.Span), stopping);
        var writing = Task.Run(() => Write(batch.Span), stopping);
        _background = Task.WhenAll(hashing, writing);
    }

    private void Write(ReadOnlySpan<byte> batch)
    {
        output.Write(batch);
        if (output is FileStream file)
            OutputFiles.BeginWriteBack(file);
    }
}
