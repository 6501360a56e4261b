using Google.Protobuf;
using KvStore.EtcdFormat;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.Ctl;

/// <summary>
/// An output format. Answers without a method of their own go to <see cref="Message"/>, which may refuse them.
/// </summary>
internal abstract class Printer(TextWriter output)
{
    protected TextWriter Output => output;

    public static Printer Create(string format, bool hex, TextWriter output) =>
        format switch
        {
            "simple" => new SimplePrinter(hex, output),
            "fields" => new FieldsPrinter(hex, output),
            "json" => new JsonPrinter(hex, output),
            "protobuf" => new ProtobufPrinter(output),
            "table" => new TablePrinter(output),
            _ => throw UnknownFormat(),
        };

    public static CtlException UnknownFormat() => new(ExitCode.BadFeature, "unsupported output format");

    public static CtlException Refusal(string format) =>
        new(ExitCode.BadFeature, $"{format} not supported as output format");

    public virtual void Get(RangeResponse answer) => Message(answer);

    /// <summary>
    /// Begins an answer that is printed in parts. <see cref="GetPairs"/> follows for each part, and then
    /// <see cref="EndGet"/>. Together they print the same as <see cref="Get"/>.
    /// </summary>
    public virtual void BeginGet(ResponseHeader? header) => Get(new RangeResponse { Header = header });

    public virtual void GetPairs(IEnumerable<KeyValue> pairs) => Get(new RangeResponse { Kvs = { pairs } });

    public virtual void EndGet(bool more, long count) => Get(new RangeResponse { More = more, Count = count });

    public virtual void Put(PutResponse answer) => Message(answer);

    public virtual void Del(DeleteRangeResponse answer) => Message(answer);

    public virtual void Txn(TxnResponse answer) => Message(answer);

    public virtual void Watch(WatchResponse answer) => Message(answer);

    public virtual void Grant(LeaseGrantResponse answer) => Message(answer);

    public virtual void Revoke(long id, LeaseRevokeResponse answer) => Message(answer);

    public virtual void KeepAlive(LeaseKeepAliveResponse answer) => Message(answer);

    public virtual void TimeToLive(LeaseTimeToLiveResponse answer, bool withKeys) => Message(answer);

    public virtual void Leases(LeaseLeasesResponse answer) => Message(answer);

    public virtual void MemberAdd(MemberAddResponse answer) => Message(answer);

    public virtual void MemberRemove(ulong id, MemberRemoveResponse answer) => Message(answer);

    public virtual void MemberUpdate(ulong id, MemberUpdateResponse answer) => Message(answer);

    public virtual void MemberPromote(ulong id, MemberPromoteResponse answer) => Message(answer);

    public virtual void MemberList(MemberListResponse answer) => Message(answer);

    public virtual void EndpointHealth(IReadOnlyList<EndpointHealth> endpoints, TextWriter errors) => Refuse();

    public virtual void EndpointStatus(IReadOnlyList<EndpointStatus> endpoints) => Refuse();

    public virtual void EndpointHash(IReadOnlyList<EndpointHash> endpoints) => Refuse();

    public virtual void Snapshot(SnapshotStatus status) => Refuse();

    public virtual void SnapshotHash(SnapshotHash hash) => Refuse();

    public virtual void MoveLeader(ulong from, ulong to, MoveLeaderResponse answer) => Message(answer);

    public virtual void Limits(IMessage answer, IEnumerable<LimitUse> limits) => Message(answer);

    public virtual void Alarm(AlarmResponse answer) => Message(answer);

    /// <summary>For commands that only confirm a change. The simple format shows the sentence.</summary>
    public virtual void Confirm(IMessage answer, string sentence) => Message(answer);

    protected abstract string Format { get; }

    protected virtual void Message(IMessage answer) => Refuse();

    protected void Line(string text) => output.Write(text + "\n");

    protected void Refuse() => throw Refusal(Format);
}

/// <summary>
/// The health of one endpoint. An empty error means healthy. The cause is the line of <see cref="ErrorText.CauseOf"/>.
/// </summary>
internal sealed record EndpointHealth(
    string Endpoint,
    bool IsHealthy,
    TimeSpan Took,
    string Error,
    string? Cause = null
);

/// <summary>The status of one endpoint. The release is null if it is not to be shown.</summary>
internal sealed record EndpointStatus(string Endpoint, StatusResponse Status, string? Release);

internal sealed record EndpointHash(string Endpoint, HashKVResponse Hash);

/// <summary>Prints one answer in a transaction like the answer of a single command.</summary>
internal static class TxnPart
{
    public static void Print(Printer printer, ResponseOp response)
    {
        switch (response.ResponseCase)
        {
            case ResponseOp.ResponseOneofCase.ResponseRange:
                printer.Get(response.ResponseRange);
                break;
            case ResponseOp.ResponseOneofCase.ResponsePut:
                printer.Put(response.ResponsePut);
                break;
            case ResponseOp.ResponseOneofCase.ResponseDeleteRange:
                printer.Del(response.ResponseDeleteRange);
                break;
            default:
                // kvctl cannot send nested transactions, so there is never an answer to one.
                throw CtlException.Failure($"unexpected response {response.ResponseCase}");
        }
    }
}
