using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using static KvStore.Protocol.Etcd.Lease;

namespace KvStore.Api;

/// <summary>The Lease service. Only the leader knows the remaining time of a lease (<see cref="LeaderLeases"/>).</summary>
internal sealed class LeaseService(
    IKvNode node,
    NodeCalls calls,
    LeaderLeases leader,
    LeaderMonitor leaders,
    QuotaGuard quota,
    ResponseHeaders headers,
    ApiOptions options) : LeaseBase
{
    private readonly long _ttlSecondsMin = LeaseRules.TtlSecondsMin(options.ElectionTicks, options.TickInterval);

    /// <summary>Binds LeaseKeepAlive, whose messages stay encoded because clients send it for as long as a lease lives.</summary>
    public ServerServiceDefinition BindKeepAlive()
    {
        var service = RpcReflection.Descriptor.Services.Single(service => service.Name == "Lease");
        return ServerServiceDefinition.CreateBuilder().AddMethod(EncodedMethod.Of(service, "LeaseKeepAlive"), KeepAlive).Build();
    }

    public override async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        if (!quota.Allows(Quota.LeaseGrantCostBytes))
            (await quota.RefuseAsync().ConfigureAwait(false)).ThrowIfRefused();
        (await calls.Identity.CheckKnownAsync(call).ConfigureAwait(false)).ThrowIfRefused();
        // Lease IDs are random: an ID must be new on every member, and clients must not guess the leases of others.
        var drawn = BitConverter.ToUInt64(System.Security.Cryptography.RandomNumberGenerator.GetBytes(sizeof(ulong)));
        var granted = LeaseRules.Resolve(new LeaseGrantFields(request.TTL, new LeaseId(request.ID)), _ttlSecondsMin, drawn);
        // As in etcd, the TTL is checked when the entry is applied, because an alarm is checked first.
        var resolved = new LeaseGrantRequest { TTL = granted.TtlSeconds, ID = granted.Lease.Value };
        var reply = (await calls.ProposeAsync(call, CommandKind.LeaseGrant, resolved.ToByteArray()).ConfigureAwait(false)).OrThrow();
        return headers.Complete(LeaseGrantResponse.Parser, reply.Revision, reply.Body);
    }

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        (await calls.Identity.CheckKnownAsync(call).ConfigureAwait(false)).ThrowIfRefused();
        var reply = (await calls.ProposeAsync(call, CommandKind.LeaseRevoke, request.ToByteArray()).ConfigureAwait(false)).OrThrow();
        return headers.Complete(LeaseRevokeResponse.Parser, reply.Revision, reply.Body);
    }

    public override async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context)
    {
        var identity = await calls.Identity.IdentifyAsync(GrpcCall.Of(context)).ConfigureAwait(false);
        identity.CheckKnown().ThrowIfRefused();
        var reply = (await leader.TimeToLiveAsync(request, identity.Caller, context.CancellationToken).ConfigureAwait(false)).OrThrow();
        var response = LeaseTimeToLiveResponse.Parser.ParseFrom(reply.Body.Span);
        response.Header = headers.Current();
        response.ID = request.ID;
        return response;
    }

    public override async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        var identity = await calls.Identity.IdentifyAsync(call).ConfigureAwait(false);
        identity.CheckKnown().ThrowIfRefused();
        var reply = (await calls.AskAsync(call, new NodeRequest.ListLeases(identity.Caller)).ConfigureAwait(false)).OrThrow();
        using var view = node.OpenView();
        return headers.Complete(LeaseLeasesResponse.Parser, view.Current, reply.Body);
    }

    private async Task KeepAlive(IAsyncStreamReader<EncodedRequest> requests, IServerStreamWriter<EncodedAnswer> responses, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        using var ending = leaders.Link(call, out var leaderLost);
        try
        {
            while (await requests.MoveNext(ending.Token).ConfigureAwait(false))
            {
                if (!TryReadLease(requests.Current.Bytes.Span, out var lease))
                    throw EtcdErrors.MalformedRequest.ToException();
                await call.WriteFrameAsync(responses, await RenewAsync(call, lease, ending.Token).ConfigureAwait(false)).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (leaderLost.IsCancellationRequested)
        {
            throw EtcdErrors.NoLeader.ToException();
        }
    }

    private async ValueTask<EncodedAnswer> RenewAsync(GrpcCall call, LeaseId lease, CancellationToken cancellationToken)
    {
        // Read before the renewal: the lease still protects everything that the client reads at this revision.
        var header = new byte[ResponseHeaders.BytesMax];
        var headerBytes = headers.WriteCurrent(header);
        // Checked for each message, because a token may expire while its stream is open.
        var identity = await calls.Identity.IdentifyAsync(call).ConfigureAwait(false);
        identity.CheckKnown().ThrowIfRefused();
        var reply = (await leader.KeepAliveAsync(lease, identity.Caller, cancellationToken).ConfigureAwait(false)).OrThrow();
        return new EncodedAnswer { Head = header.AsMemory(0, headerBytes), Body = reply.Body };
    }

    /// <summary>Reads a LeaseKeepAliveRequest without creating a message object, because there is one per renewal.</summary>
    private static bool TryReadLease(ReadOnlySpan<byte> request, out LeaseId lease)
    {
        lease = default;
        while (!request.IsEmpty)
        {
            if (!Wire.TryReadField(ref request, out var field, out var type, out var number, out _))
                return false;
            if ((field, type) == (LeaseKeepAliveRequest.IDFieldNumber, Wire.WireType.Varint))
                lease = new LeaseId((long)number);
        }

        return true;
    }
}
