using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// Writes the encoded answer and nothing else. As in etcdctl, a lease's answer is only its header: the Go struct embeds
/// the header and inherits its encoding.
/// </summary>
internal sealed class ProtobufPrinter(TextWriter output) : Printer(output)
{
    protected override string Format => "protobuf";

    /// <summary>Encodes one pair at a time, because a whole page as text would take three times its size.</summary>
    public override void GetPairs(IEnumerable<KeyValue> pairs)
    {
        foreach (var pair in pairs)
            Message(new RangeResponse { Kvs = { pair } });
    }

    public override void Watch(WatchResponse answer) =>
        Message(
            new WatchResponse
            {
                Header = answer.Header,
                Events = { answer.Events },
                CompactRevision = answer.CompactRevision,
                Canceled = answer.Canceled,
                Created = answer.Created,
            }
        );

    public override void Grant(LeaseGrantResponse answer) => Message(answer.Header);

    public override void KeepAlive(LeaseKeepAliveResponse answer) => Message(answer.Header);

    public override void TimeToLive(LeaseTimeToLiveResponse answer, bool withKeys) => Message(answer.Header);

    public override void Leases(LeaseLeasesResponse answer) => Message(answer.Header);

    protected override void Message(IMessage answer) => Output.Write(GoText.OfBytes(answer.ToByteArray()));
}
