using System.Security.Cryptography.X509Certificates;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// The leader's side of a replacement that a member without data asks for, in the steps of <see cref="Replacements"/>.
/// The caller's peer certificate is its credential, and must be valid for the host of the member to replace.
/// </summary>
internal sealed class ReplacementCall(KvNode node, NodeCalls calls, ServerOptions options, ILogger logger)
{
    public const string Method = "replace-me";

    /// <summary>Longer than a read, a roll call and three changes take before the leader gives up on them.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(40);

    public void Handle(PeerNetwork network) => network.HandleWithCertificate(Method, AnswerAsync);

    private async ValueTask<ReadOnlyMemory<byte>> AnswerAsync(
        X509Certificate2? certificate,
        ReadOnlyMemory<byte> body,
        CancellationToken ended
    )
    {
        var request = ReplaceRequest.Parser.ParseFrom(body.Span);
        var urls = MemberIdentity.Ordered(request.PeerUrls);
        Authorize(certificate, urls);
        // Wait for the current member list, which may show that an earlier call has made some of the steps.
        await RunAsync(NodeRequest.ReadIndex);
        var successor = Replacements.SuccessorAt(urls, node.Status.Members)?.Id;
        if (Replacements.OwnerOf(urls, node.Status.Members) is { } old)
        {
            if (old.Id.Value != request.OldMember || (old.IsStarted && old.Name != request.Name))
                throw Refusal($"the peer URLs belong to the member {old.Id}, which has another ID or name");
            var active = await CallRollAsync();
            if (Replacements.Obstacle(old, node.Status.Members, active) is { } obstacle)
                throw Refusal(obstacle);
            // The operator may have stopped the caller during the roll call, to put its data back.
            ended.ThrowIfCancellationRequested();
            successor ??= await AddSuccessorAsync(old, active);
            var removal = new MembershipRequest
            {
                Kind = MembershipRequestKind.Remove,
                Member = old.Id,
                Active = active,
            };
            await RunAsync(removal);
            logger.Warn(
                "removed a member that has lost its data, at its own request",
                ("name", request.Name),
                ("removed-member-id", old.Id.ToString()),
                ("new-member-id", successor.ToString())
            );
        }

        if (successor is not { } id)
            throw Refusal("no member has these peer URLs");
        var update = new MembershipRequest
        {
            Kind = MembershipRequestKind.Update,
            Member = id,
            PeerUrls = urls,
        };
        await RunAsync(update);
        return default;
    }

    private void Authorize(X509Certificate2? certificate, IReadOnlyList<string> urls)
    {
        if (certificate is null || !AutoStartSettings.DemandsPeerCertificates(options))
            throw new GrpcException(StatusCode.PermissionDenied, "a replacement needs mutual TLS between the members");
        string[] hosts = [.. urls.Select(static url => EndpointName.OfMember(url).Host)];
        if (hosts.Length == 0 || CertificateNames.Refusal(certificate, allowedCommonNames: [], hosts) is not null)
            throw new GrpcException(
                StatusCode.PermissionDenied,
                $"the caller's peer certificate is not valid for the host of {string.Join(',', urls)}"
            );
    }

    /// <summary>The members that are healthy and answer now. Fails unless this member leads.</summary>
    private async Task<HashSet<MemberId>> CallRollAsync()
    {
        var roll = new RollCall();
        await RunAsync(new NodeRequest.CallRoll(roll));
        var status = node.Status;
        if (!status.IsLeader)
            throw Refusal(EtcdErrors.NotLeader.Text);
        // A roll call does not wait for learners, so a learner counts as active if it has answered lately.
        var active = status.Peers.Where(static peer => peer.RecentlyActive);
        var answering = active.Where(peer => peer.IsLearner || roll.Answering.Contains(peer.Member));
        return [status.Self, .. answering.Select(static peer => peer.Member)];
    }

    /// <summary>The successor of a voter becomes a voter when it has caught up. Any other keeps the old role.</summary>
    private async Task<MemberId> AddSuccessorAsync(Member old, HashSet<MemberId> active)
    {
        var addition = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = Replacements.SuccessorId(old, node.Status.RemovedMembers.Count),
            Active = active,
            AutoPromote = !old.IsLearner || old.AutoPromote,
            IsReadReplica = old.IsReadReplica,
            IgnoresLearnerLimit = old.IsLearner,
        };
        await RunAsync(addition);
        return addition.Member;
    }

    private async Task RunAsync(NodeRequest request)
    {
        var reply = request is MembershipRequest change
            ? await calls.ChangeMembersWithoutUserAsync(change)
            : await calls.AskAsync(call: null, request);
        if (reply.Error is { } error)
            throw Refusal(error.Text);
    }

    private static GrpcException Refusal(string reason) => new(StatusCode.FailedPrecondition, reason);
}
