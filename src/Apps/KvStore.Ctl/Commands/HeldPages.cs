using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads the pages of a range before it hands out the first, as etcdctl reads its one answer. So a slow consumer does
/// not expose the read to a compaction, and a read that a compaction overtakes can begin again. The first pages wait in
/// memory, and the others in a temporary file.
/// </summary>
internal sealed class HeldPages(Invocation command) : IDisposable
{
    /// <summary>The most attempts to read a range in pages. A compaction ends an attempt.</summary>
    private const int AttemptsMax = 3;

    /// <summary>
    /// The most bytes that are read ahead, which is the largest answer that etcdctl accepts. The rest of a larger range
    /// is handed out as it arrives.
    /// </summary>
    private const long BytesMax = int.MaxValue;

    /// <summary>A <see cref="FileStream"/> does not buffer a write of this size.</summary>
    private const int WriteBytesMin = 8 << 10;

    /// <summary>
    /// The memory of a parsed pair's objects, rounded up. For a small pair, it far exceeds the encoded size.
    /// </summary>
    private const long PairOverheadBytes = 256;

    /// <summary>
    /// How long pages are read ahead without --command-timeout: three times etcdctl's default timeout. It limits how
    /// long `get | head` takes.
    /// </summary>
    private static readonly TimeSpan _usualTimeMax = TimeSpan.FromSeconds(15);

    private readonly Queue<RangeResponse> _inMemory = [];
    private readonly List<int> _lengthsInFile = [];
    private RangeResponse? _unwritten;
    private TemporaryFile? _file;
    private long _bytes;
    private long _pairs;
    private long _fileBytes;

    /// <param name="call">The command.</param>
    /// <param name="request">The whole range.</param>
    /// <param name="readPages">Begins to read the pages of a request, which it may change.</param>
    /// <param name="mayReadWhole">Whether the last resort is a single answer, whose memory has no bound.</param>
    public static async IAsyncEnumerable<RangeResponse> ReadAsync(
        Invocation call,
        RangeRequest request,
        Func<RangeRequest, IAsyncEnumerable<RangeResponse>> readPages,
        bool mayReadWhole
    )
    {
        var timeMax = call.IsGiven(GlobalFlags.CommandTimeoutFlag) ? TimeSpan.MaxValue : _usualTimeMax;
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            using var held = new HeldPages(call);
            await using var pages = readPages(request.Clone()).GetAsyncEnumerator(call.Stopping);
            try
            {
                await held.FillAsync(pages, timeMax);
            }
            catch (GrpcException refused)
                when (request.Revision <= 0 && refused.Status.Message == EtcdErrors.Compacted.Text)
            {
                if (attempt == AttemptsMax - 1 && !mayReadWhole)
                    throw;
                continue;
            }

            foreach (var page in held.Drain())
            {
                call.Stopping.ThrowIfCancellationRequested();
                yield return page;
            }

            while (await pages.MoveNextAsync())
                yield return pages.Current;
            yield break;
        }

        // The cluster compacts faster than the pages can be read. It cannot interrupt a single answer.
        yield return await call.Client.Kv.RangeAsync(request, call.Stopping);
    }

    public void Dispose() => _file?.Dispose();

    private async Task FillAsync(IAsyncEnumerator<RangeResponse> pages, TimeSpan timeMax)
    {
        var started = Stopwatch.GetTimestamp();
        while (await pages.MoveNextAsync())
        {
            // A busy member may fail the first page, as it would fail etcdctl's only call. Later pages are retried.
            command.WaitAtBusyMembers();
            Add(pages.Current);
            if (_unwritten is not null || _bytes > BytesMax || Stopwatch.GetElapsedTime(started) > timeMax)
                return;
        }
    }

    private void Add(RangeResponse page)
    {
        var space = command.Environment.SortSpace;
        var length = page.CalculateSize();
        _bytes += length;
        _pairs += page.Kvs.Count;
        if (_inMemory.Count == 0 || _bytes + (_pairs * PairOverheadBytes) <= space.RunBytes)
        {
            _inMemory.Enqueue(page);
            return;
        }

        try
        {
            _file ??= new TemporaryFile(space);
            // A short write would stay in the stream's buffer if the disk is full, and then fail each read.
            var bytes = new byte[Math.Max(length, WriteBytesMin)];
            page.WriteTo(bytes.AsSpan(0, length));
            _file.WriteAt(_fileBytes, bytes);
            _fileBytes += length;
            _lengthsInFile.Add(length);
        }
        catch (StorageException)
        {
            // Without room for the file, the read still succeeds unless a compaction comes.
            _unwritten = page;
        }
    }

    private IEnumerable<RangeResponse> Drain()
    {
        while (_inMemory.TryDequeue(out var page))
            yield return page;
        var buffer = new byte[_lengthsInFile.DefaultIfEmpty().Max()];
        var offset = 0L;
        foreach (var length in _lengthsInFile)
        {
            offset += _file!.ReadAt(offset, buffer.AsSpan(0, length));
            yield return RangeResponse.Parser.ParseFrom(buffer, 0, length);
        }

        if (_unwritten is not null)
            yield return _unwritten;
    }
}
