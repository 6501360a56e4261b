using Google.Protobuf;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Starts;

namespace KvStore.Server;

/// <summary>
/// Answers a starting member or kvctl with a <see cref="MemberReport"/>. The caller has no IDs, so only the
/// TLS of the peer listener restricts who may ask.
/// </summary>
internal sealed class ReportInquiry(KvNode node, HistoryGate gate, NodeCalls calls, TimeSpan electionTimeout)
{
    private static readonly TimeSpan _applyPoll = TimeSpan.FromMilliseconds(10);

    public void Handle(PeerNetwork network)
    {
        network.Handle(PeerCallNames.Report, (_, body, ended) => AnswerAsync(body, ended), openToStrangers: true);
        // An emptied member of a release without reports learns from this list that it must not start anew.
        network.Handle(PeerCallNames.Members, (_, _, _) => new(ListMembers()), openToStrangers: true);
    }

    private async ValueTask<ReadOnlyMemory<byte>> AnswerAsync(ReadOnlyMemory<byte> body, CancellationToken ended)
    {
        var request = ReportRequest.Parser.ParseFrom(body.Span);
        if (request.IfServing)
            return (await ReportIfServingAsync()).ToByteArray();
        if (request.AtOnce)
            return gate.Report(node.Status).ToByteArray();
        var isConfirmed = node.Status.IsLeader && await IsConfirmedAsync(ended);
        // While a member replays its log, its member list is an old one, or lacks some of the founding members.
        var committed = node.Status.CommitIndex;
        while (node.Status.AppliedIndex < committed)
            await Task.Delay(_applyPoll, ended);
        var status = node.Status;
        if (status.Find(status.Self) is null)
            throw new GrpcException(StatusCode.Unavailable, "the member is joining or leaving its cluster");

        var report = gate.Report(status);
        report.Leads = isConfirmed && status.IsLeader;
        if (report.Leads)
        {
            var active = status.Peers.Where(static peer => peer.RecentlyActive).Select(static peer => peer.Member);
            report.Active.AddRange(active.Append(status.Self).Select(static member => member.Value));
        }

        return report.ToByteArray();
    }

    private async Task<MemberReport> ReportIfServingAsync()
    {
        var reply = await calls.AskAsync(call: null, NodeRequest.ReadIndex);
        if (reply.Error is { } error)
            throw new GrpcException(StatusCode.Unavailable, error.Text);
        var report = gate.Report(node.Status);
        report.Serves = true;
        return report;
    }

    private ReadOnlyMemory<byte> ListMembers()
    {
        var members = node.Status.Members.Select(static member => member.ToMessage());
        var header = new ResponseHeader { ClusterId = node.Status.Cluster.Value, MemberId = node.Status.Self.Value };
        return new MemberListResponse { Header = header, Members = { members } }.ToByteArray();
    }

    /// <summary>
    /// True if a majority confirms a read. A leader without one steps down within two election timeouts.
    /// </summary>
    private async Task<bool> IsConfirmedAsync(CancellationToken ended)
    {
        try
        {
            var read = calls.AskAsync(call: null, NodeRequest.ReadIndex).AsTask();
            var reply = await read.WaitAsync(2 * electionTimeout, ended);
            return reply.Error is null;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}
