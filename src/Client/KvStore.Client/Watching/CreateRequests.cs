using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// Sends the create requests of one watch stream connection, and matches responses to watches by ID. Order is
/// unreliable: etcd's proxy confirms an already watched range before an earlier new range. Older proxies ignore IDs, so
/// requests go one at a time until a confirmation echoes an ID.
/// </summary>
internal sealed class CreateRequests(Action<WatchCreateRequest> send)
{
    /// <summary>The first watch ID that the client chooses: far above those that servers choose.</summary>
    private const long FirstId = 1L << 32;

    private readonly Queue<MemberWatch> _unsent = [];
    private readonly Dictionary<long, MemberWatch> _open = [];

    // Responses without one of our IDs, such as refusals. They are matched by order, once the other requests are
    // confirmed.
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
