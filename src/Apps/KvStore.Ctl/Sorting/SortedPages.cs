using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using SortOrder = KvStore.Protocol.Etcd.RangeRequest.Types.SortOrder;
using SortTarget = KvStore.Protocol.Etcd.RangeRequest.Types.SortTarget;

namespace KvStore.Ctl;

/// <summary>Sorts the pages of a range in bounded memory. As on a member, equal pairs stay in key order.</summary>
internal static class SortedPages
{
    /// <summary>Returns the parts that <see cref="RangePrinting"/> expects: the header, and then each pair.</summary>
    public static async IAsyncEnumerable<RangeResponse> ReadAsync(
        Invocation call,
        RangeRequest request,
        IAsyncEnumerable<RangeResponse> pages
    )
    {
        using var sorter = new KeySorter(call.Environment.SortSpace)
        {
            IsDescending = request.SortOrder == SortOrder.Descend,
            MayStayInMemory = true,
        };
        RangeResponse? head = null;
        await foreach (var page in pages)
        {
            head ??= new RangeResponse { Header = page.Header, Count = page.Count };
            head.More = page.More;
            foreach (var pair in page.Kvs)
                Add(sorter, pair, request.SortTarget);
        }

        yield return head!;
        foreach (var record in sorter.Read())
        {
            call.Stopping.ThrowIfCancellationRequested();
            yield return new RangeResponse { Kvs = { record.Pair }, More = head!.More };
        }
    }

    private static void Add(KeySorter sorter, KeyValue pair, SortTarget target)
    {
        var record = new KeyRecord(pair);
        switch (target)
        {
            case SortTarget.Create:
                sorter.Add(pair.CreateRevision, record);
                break;
            case SortTarget.Mod:
                sorter.Add(pair.ModRevision, record);
                break;
            case SortTarget.Version:
                sorter.Add(pair.Version, record);
                break;
            case SortTarget.Value:
                sorter.Add(pair.Value.Memory, record);
                break;
            default:
                sorter.Add(record);
                break;
        }
    }
}
