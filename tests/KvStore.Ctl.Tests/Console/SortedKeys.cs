using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// A fake store that answers range requests from a sorted sequence of keys, and counts the keys that etcd would visit
/// for these requests.
/// </summary>
internal sealed class SortedKeys(int count, Func<int, string> keyAt)
{
    private readonly FakeTimeWithRealTimers _time = new();

    public int Overstated { get; init; }

    public TimeSpan CallTime { get; init; }

    public int Calls { get; private set; }

    public long Visited { get; private set; }

    public FolderScan Scan(string prefix, string delimiter, string[] allowed)
    {
        var readable = ScanRange.Union(allowed.Select(start => ScanRange.Prefix(GoText.ToBytes(start))));
        return new(
            ReadAsync,
            GoText.ToBytes(prefix),
            GoText.ToBytes(delimiter),
            [.. ScanRange.Prefix(GoText.ToBytes(prefix)).Within(readable)],
            _time
        );
    }

    public Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellation)
    {
        var first = Rank(request.Key);
        var found = (request.RangeEnd.Span is [0] ? count : Rank(request.RangeEnd)) - first;
        Calls++;
        Visited += found;
        _time.Advance(CallTime);
        var keys = Enumerable
            .Range(first, (int)Math.Min(found, request.Limit))
            .Select(index => new KeyValue { Key = GoText.ToBytes(keyAt(index)) });
        return Task.FromResult(
            request.CountOnly
                ? new RangeResponse { Count = found }
                : new RangeResponse
                {
                    Count = found + Overstated,
                    More = found > request.Limit,
                    Kvs = { keys },
                }
        );
    }

    private int Rank(ByteString key)
    {
        var low = 0;
        var high = count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) =
                GoText.ToBytes(keyAt(middle)).Span.SequenceCompareTo(key.Span) < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
