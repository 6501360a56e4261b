using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Faults.Tests;

/// <summary>Writes a history step by step: what happens in the store, and what clients ask and are told.</summary>
internal sealed class SmallHistory
{
    public const string Key = "shared/a";

    private const long WitnessCall = 1;

    private readonly List<Entry> _entries = [];
    private readonly Dictionary<string, KeyValue> _state = [];
    private readonly List<WatchResponse> _unseen = [];
    private long _lastCall = WitnessCall;
    private long _micros;

    public SmallHistory() =>
        Add(WitnessCall, Step.Asked, Method.Watch, Requests.Watch(Requests.All, 2, withPrevious: false));

    public long Revision { get; private set; } = 1;

    public static ResponseHeader Header(long revision) => new() { Revision = revision };

    public void Pass(int milliseconds) => _micros += milliseconds * 1000;

    public long Ask(Method method, IMessage request) => Ask(method, _ => request);

    public long Ask(Method method, Func<long, IMessage> requestOf)
    {
        var call = ++_lastCall;
        Add(call, Step.Asked, method, requestOf(call));
        return call;
    }

    public long AskPut(string key = Key, long lease = 0) => Ask(Method.Put, call => Requests.Put(call, key, lease));

    public void Answer(long call, IMessage response) => Add(call, Step.Answered, MethodOf(call), response);

    public void Fail(long call, StatusCode code, string text = "") =>
        _entries.Add(new Entry(++_micros, call, "client", Step.Failed, MethodOf(call)) { Code = code, Text = text });

    /// <summary>Simulates the store applying a call's put.</summary>
    public KeyValue Apply(long call, string key = Key, long lease = 0)
    {
        var before = _state.GetValueOrDefault(key);
        Revision++;
        _state[key] = new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key),
            Value = Keys.ValueOf(call, paddingBytes: 0),
            CreateRevision = before?.CreateRevision ?? Revision,
            ModRevision = Revision,
            Version = (before?.Version ?? 0) + 1,
            Lease = lease,
        };
        _unseen.Add(new WatchResponse { Header = Header(Revision), Events = { new Event { Kv = _state[key] } } });
        return _state[key];
    }

    /// <summary>Simulates the store deleting a key.</summary>
    public void ApplyDelete(string key = Key)
    {
        _state.Remove(key);
        Revision++;
        var tombstone = new KeyValue { Key = ByteString.CopyFromUtf8(key), ModRevision = Revision };
        _unseen.Add(
            new WatchResponse
            {
                Header = Header(Revision),
                Events =
                {
                    new Event { Type = Event.Types.EventType.Delete, Kv = tombstone },
                },
            }
        );
    }

    /// <summary>Records a successful put: its request, its effect on the store, and its response.</summary>
    public KeyValue Put(string key = Key, long lease = 0)
    {
        var call = AskPut(key, lease);
        var before = _state.GetValueOrDefault(key);
        var stored = Apply(call, key, lease);
        Answer(call, new PutResponse { Header = Header(Revision), PrevKv = before });
        return stored;
    }

    public void Read(RangeRequest request, long revision, params KeyValue[] shown) =>
        Answer(
            Ask(Method.Range, request),
            new RangeResponse
            {
                Header = Header(revision),
                Kvs = { shown },
                Count = shown.Length,
            }
        );

    /// <summary>
    /// Records that a client-side cache (a LocalCopy) has shown these key-value pairs at this revision.
    /// </summary>
    public void Show(bool isFirst, long revision, params KeyValue[] shown) =>
        Answer(
            Ask(Method.Copy, Requests.Range(Keys.Shared, isSerializable: !isFirst)),
            new RangeResponse
            {
                Header = Header(revision),
                Kvs = { shown },
                Count = shown.Length,
            }
        );

    /// <summary>Delivers the pending changes to the witness, the client that watches all keys.</summary>
    public void Witness()
    {
        _unseen.ForEach(response => Answer(WitnessCall, response));
        _unseen.Clear();
    }

    /// <summary>Judges the history as it would be read from its file.</summary>
    public Judgment Judge(bool isComplete = true)
    {
        Witness();
        return HistoryChecker.Judge(_entries.Select(static entry => Entry.Parse(entry.ToLine())), isComplete);
    }

    private Method MethodOf(long call) => _entries.First(entry => entry.Call == call).Method;

    private void Add(long call, Step step, Method method, IMessage message) =>
        _entries.Add(
            new Entry(++_micros, call, call == WitnessCall ? Entry.Witness : "client", step, method)
            {
                Message = message,
            }
        );
}
