using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// Sends the requests that create watches on one connection of a stream, and finds the watch of each answer. The order
/// cannot tell, because etcd's proxy confirms a range that it already watches before an earlier one that is new. So
/// each request has an ID. Older proxies ignore it; until a confirmation has repeated one, only one request is open at
/// a time.
/// </summary>
internal sealed class CreateRequests(Action<WatchCreateRequest> send)
{
    /// <summary>Far above the IDs that servers choose.</summary>
    private const long FirstId = 1L << 32;

    private readonly Queue<MemberWatch> _unsent = [];
    private readonly Dictionary<long, MemberWatch> _open = [];

    // Answers without one of these IDs, such as refusals. They keep the order of their requests, and wait until the
    // other requests are confirmed.
    private readonly Queue<WatchResponse> _unnamed = [];
    private long _nextId = FirstId;
    private bool _areIdsKept;

    public void Add(MemberWatch watch)
    {
        _unsent.Enqueue(watch);
        Send();
    }

    /// <summary>Takes a confirmation or a refusal, and returns the watches whose answers are known now.</summary>
    public List<(MemberWatch Watch, WatchResponse Answer)> OnAnswer(WatchResponse answer)
    {
        var answered = new List<(MemberWatch, WatchResponse)>(capacity: 1);
        if (_open.Remove(answer.WatchId, out var named))
        {
            _areIdsKept |= !answer.Canceled;
            answered.Add((named, answer));
        }
        else if (_open.Count > 0 && (answer.Canceled || !_areIdsKept))
        {
            _unnamed.Enqueue(answer);
        }

        if (_unnamed.Count > 0 && _unnamed.Count >= _open.Count)
        {
            answered.AddRange(_open.OrderBy(static open => open.Key).Select(static open => open.Value).Zip(_unnamed));
            _open.Clear();
            _unnamed.Clear();
        }

        Send();
        return answered;
    }

    private void Send()
    {
        while (_unnamed.Count == 0 && (_areIdsKept || _open.Count == 0) && _unsent.TryDequeue(out var watch))
        {
            if (watch.Owner is not { } owner)
                continue;
            _open.Add(_nextId, watch);
            send(new WatchCreateRequest(owner.Request) { WatchId = _nextId++ });
        }
    }
}
