using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Protocol.Etcd;

namespace KvStore.Server;

/// <summary>
/// The member list, which older releases ask for and give in place of <see cref="ReportInquiry"/>. The request is
/// answered without checking IDs; only the TLS of the peer listener restricts who may ask.
/// </summary>
internal static class ClusterInquiry
{
    private const string Method = "members";

    public static void Handle(PeerNetwork network, Func<NodeStatus> status) =>
        network.Handle(
            Method,
            (_, _, _) => ValueTask.FromResult<ReadOnlyMemory<byte>>(Describe(status()).ToByteArray()),
            openToStrangers: true
        );

    /// <summary>The first answer from one of the URLs, or null if there is none in time.</summary>
    /// <exception cref="OperationCanceledException"><paramref name="stop"/> was cancelled.</exception>
    public static async Task<MemberListResponse?> AskAsync(
        IReadOnlyList<string> urls,
        TlsClientOptions? tls,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        if (urls.Count == 0)
            return null;
        try
        {
            var answer = await DialLimit.RunAsync(
                urls.Select(EndpointName.OfMember),
                timeout,
                limit => PeerNetwork.AskAsync(urls, Method, default, tls, Timeout.InfiniteTimeSpan, limit),
                stop
            );
            return MemberListResponse.Parser.ParseFrom(answer.Span);
        }
        catch (Exception exception) when (exception is GrpcException or InvalidProtocolBufferException)
        {
            stop.ThrowIfCancellationRequested();
            return null;
        }
    }

    private static MemberListResponse Describe(NodeStatus status)
    {
        var response = new MemberListResponse
        {
            Header = new ResponseHeader { ClusterId = status.Cluster.Value, MemberId = status.Self.Value },
        };
        foreach (var member in status.Members)
            response.Members.Add(member.ToMessage());
        return response;
    }
}
