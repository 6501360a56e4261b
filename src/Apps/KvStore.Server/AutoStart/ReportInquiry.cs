using Google.Protobuf;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Starts;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Server;

/// <summary>
/// The call with which a starting member or kvctl gets a <see cref="MemberReport"/>. The caller has no IDs, so only the
/// TLS of the peer listener restricts who may ask.
/// </summary>
internal sealed class ReportInquiry(KvNode node, HistoryGate gate, NodeCalls calls, TimeSpan electionTimeout)
{
    public const string Method = PeerCallNames.Report;

    private static readonly TimeSpan _applyPoll = TimeSpan.FromMilliseconds(10);

    public void Handle(PeerNetwork network) =>
        network.Handle(Method, (_, body, ended) => AnswerAsync(Parse(body), ended), openToStrangers: true);

    /// <exception cref="OperationCanceledException"><paramref name="stop"/> was cancelled.</exception>
    public static async Task<AskedPeer> AskAsync(
        string name,
        IReadOnlyList<string> urls,
        ReportRequest request,
        TlsClientOptions? tls,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        try
        {
            var answer = await DialLimit.RunAsync(
                urls.Select(EndpointName.OfMember),
                timeout,
                limit =>
                    PeerNetwork.AskAsync(urls, Method, request.ToByteArray(), tls, Timeout.InfiniteTimeSpan, limit),
                stop
            );
            return new AskedPeer(name, urls, MemberReport.Parser.ParseFrom(answer.Span));
        }
        catch (Exception failure)
            when (failure is GrpcException or InvalidProtocolBufferException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            var isOlder = failure is GrpcException { Code: StatusCode.Unimplemented };
            return isOlder && await ClusterInquiry.AskAsync(urls, tls, timeout, stop) is { } list
                ? new AskedPeer(name, urls, OfOlderRelease(list))
                : new AskedPeer(name, urls, new MemberReport()) { Error = failure.Message };
        }
    }

    private static MemberReport OfOlderRelease(MemberListResponse list) =>
        new()
        {
            Kind = Kind.OlderRelease,
            Cluster = list.Header.ClusterId,
            Member = list.Header.MemberId,
            Members =
            {
                list.Members.Select(static member => new MemberRecord
                {
                    Id = member.ID,
                    Name = member.Name,
                    PeerUrls = { member.PeerURLs },
                    ClientUrls = { member.ClientURLs },
                    IsLearner = member.IsLearner,
                }),
            },
        };

    private static ReportRequest Parse(ReadOnlyMemory<byte> body)
    {
        try
        {
            return ReportRequest.Parser.ParseFrom(body.Span);
        }
        catch (InvalidProtocolBufferException)
        {
            throw new GrpcException(StatusCode.InvalidArgument, "the request is malformed");
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> AnswerAsync(ReportRequest request, CancellationToken ended)
    {
        if (request.AtOnce)
            return gate.Report(node.Status).ToByteArray();
        var isConfirmed = node.Status.IsLeader && await IsConfirmedAsync(ended);
        // While a member replays its log, its member list is an old one, or lacks some of the founding members.
        var committed = node.Status.CommitIndex;
        using var poll = new PeriodicTimer(_applyPoll);
        while (node.Status.AppliedIndex < committed)
            await poll.WaitForNextTickAsync(ended);
        var status = node.Status;
        if (!status.Members.Any(member => member.Id == status.Self))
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

    /// <summary>
    /// True if a majority confirms a read. A leader without one steps down within two election timeouts.
    /// </summary>
    private async Task<bool> IsConfirmedAsync(CancellationToken ended)
    {
        try
        {
            var reply = await calls
                .AskAsync(call: null, NodeRequest.ReadIndex)
                .AsTask()
                .WaitAsync(2 * electionTimeout, ended);
            return reply.Error is null;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}
