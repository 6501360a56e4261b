using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Ctl;

internal static class MemberCommands
{
    private static Flag<bool> LearnerFlag => Flag.Boolean("--learner", "indicates if the new member is raft learner");

    private static Flag<string> PeerUrlsFlag =>
        Flag.Text("--peer-urls", "", "comma separated peer URLs for the new member.");

    private static Flag<bool> AutoPromoteFlag =>
        Flag.Boolean("--auto-promote", "promote the learner automatically when it has started and caught up");

    public static Flag<bool> ReadReplica =>
        Flag.Boolean("--read-replica", "the member serves every call, but has no vote (KvStore only)");

    public static CommandGroup Group { get; } =
        new("member", "Membership related commands")
        {
            new CtlCommand("add", "Adds a member into the cluster", "<memberName> [options]")
            {
                Flags = () => [LearnerFlag, PeerUrlsFlag, AutoPromoteFlag, ReadReplica],
                Formats = Formats.SimpleJsonAndProtobuf,
                Run = AddAsync,
            },
            MemberMachineCommands.Configure,
            MemberMachineCommands.Install,
            new CtlCommand("list", "Lists all members in the cluster")
            {
                Flags = () => [Consistency.Flag],
                Effect = Effect.Reads,
                Run = ListAsync,
            },
            new CtlCommand("promote", "Promotes a non-voting member in the cluster", "<memberID or name>")
            {
                Formats = Formats.SimpleJsonAndProtobuf,
                Completes = [Names.Members],
                Run = PromoteAsync,
            },
            MemberRecoverCommand.Definition,
            MemberReplaceCommand.Definition,
            new CtlCommand("remove", "Removes a member from the cluster", "<memberID or name>")
            {
                Formats = Formats.SimpleJsonAndProtobuf,
                Completes = [Names.Members],
                Run = RemoveAsync,
            },
            MemberRestoreCommand.Definition,
            MemberTrustCommand.Definition,
            new CtlCommand("update", "Updates a member in the cluster", "<memberID or name> [options]")
            {
                Flags = () => [PeerUrlsFlag, ReadReplica],
                Formats = Formats.SimpleJsonAndProtobuf,
                Completes = [Names.Members],
                Run = UpdateAsync,
            },
        };

    private static async Task AddAsync(Invocation call)
    {
        if (call.Arguments.Count < 1)
            throw CtlException.BadArguments("member name not provided");
        if (call.Arguments.Count > 1)
            throw CtlException.BadArguments(
                call.Arguments[1].Contains("://", StringComparison.Ordinal)
                    ? $"too many arguments, did you mean --peer-urls={call.Arguments[1]}"
                    : "too many arguments"
            );
        var request = new MemberAddRequest { IsLearner = call.Value(LearnerFlag) };
        request.PeerURLs.AddRange(Urls(call));
        var isReplica = call.Value(ReadReplica);
        if (isReplica && call.Value(AutoPromoteFlag))
            throw CtlException.BadArguments(
                "a read replica is not promoted; leave out --auto-promote or --read-replica"
            );
        if (call.Value(AutoPromoteFlag) && !request.IsLearner)
            throw CtlException.BadArguments("--auto-promote needs --learner");
        MemberAddResponse answer;
        if (isReplica)
        {
            var replica = new SetReplicaRequest { PeerUrls = { request.PeerURLs }, IsReadReplica = true };
            answer = Added(await SetReplicaAsync(call.Client, replica, call.Stopping));
        }
        else if (call.Value(AutoPromoteFlag))
        {
            answer = Added(
                await call.Client.Cluster.JoinAsync(new() { PeerUrls = { request.PeerURLs } }, call.Stopping)
            );
        }
        else
        {
            answer = await call.Client.Cluster.AddAsync(request, call.Stopping);
        }

        call.Printer.MemberAdd(answer);
        if (call.Printer is SimplePrinter)
            WriteEnvironment(call, call.Arguments[0], call.Value(PeerUrlsFlag), answer.Member.ID, answer.Members);
    }

    private static MemberAddResponse Added(JoinResponse answer) =>
        new()
        {
            Header = answer.Header,
            Member = answer.Member,
            Members = { answer.Members },
        };

    public static async Task<JoinResponse> SetReplicaAsync(
        KvClient client,
        SetReplicaRequest request,
        CancellationToken stopping
    )
    {
        try
        {
            return await client.Cluster.SetReplicaAsync(request, stopping);
        }
        catch (GrpcException unknown) when (unknown.Code == StatusCode.Unimplemented)
        {
            throw new CtlException(
                ExitCode.BadFeature,
                GoText.Of($"{unknown.Endpoint} does not know read replicas: it is etcd")
            );
        }
    }

    /// <summary>Prints the settings with which the new member must be started.</summary>
    public static void WriteEnvironment(
        Invocation call,
        string name,
        string peerUrls,
        ulong id,
        IEnumerable<Member> members
    )
    {
        var cluster = members.SelectMany(member =>
            member.PeerURLs.Select(url => $"{(member.ID == id ? name : GoText.Of(member.Name))}={GoText.Of(url)}")
        );
        call.Output.Write("\n");
        call.Output.Write($"ETCD_NAME={GoText.Quote(name)}\n");
        call.Output.Write($"ETCD_INITIAL_CLUSTER={GoText.Quote(string.Join(',', cluster))}\n");
        call.Output.Write($"ETCD_INITIAL_ADVERTISE_PEER_URLS={GoText.Quote(peerUrls)}\n");
        call.Output.Write("ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n");
    }

    private static async Task ListAsync(Invocation call)
    {
        var linearizable = !Consistency.IsSerializable(call.Line);
        call.Printer.MemberList(
            await call.Client.Cluster.ListAsync(new MemberListRequest { Linearizable = linearizable }, call.Stopping)
        );
    }

    private static async Task RemoveAsync(Invocation call)
    {
        var id = await OnlyIdAsync(call);
        call.Printer.MemberRemove(
            id,
            await call.Client.Cluster.RemoveAsync(new MemberRemoveRequest { ID = id }, call.Stopping)
        );
    }

    private static async Task PromoteAsync(Invocation call)
    {
        var id = await OnlyIdAsync(call);
        call.Printer.MemberPromote(
            id,
            await call.Client.Cluster.PromoteAsync(new MemberPromoteRequest { ID = id }, call.Stopping)
        );
    }

    private static async Task UpdateAsync(Invocation call)
    {
        var id = await OnlyIdAsync(call);
        if (call.IsGiven(ReadReplica))
        {
            if (call.IsGiven(PeerUrlsFlag))
                throw CtlException.BadArguments("change --peer-urls and --read-replica one after the other");
            var set = await SetReplicaAsync(
                call.Client,
                new() { MemberId = id, IsReadReplica = call.Value(ReadReplica) },
                call.Stopping
            );
            call.Printer.MemberUpdate(id, new MemberUpdateResponse { Header = set.Header, Members = { set.Members } });
            return;
        }

        var request = new MemberUpdateRequest { ID = id };
        request.PeerURLs.AddRange(Urls(call));
        call.Printer.MemberUpdate(id, await call.Client.Cluster.UpdateAsync(request, call.Stopping));
    }

    private static Task<ulong> OnlyIdAsync(Invocation call)
    {
        call.RequireArguments(1, "member ID is not provided");
        return MemberNames.IdOfAsync(call, call.Arguments[0], static error =>
            $"bad member ID arg ({error}), expecting ID in Hex"
        );
    }

    private static string[] Urls(Invocation call) =>
        call.Value(PeerUrlsFlag) is { Length: > 0 } urls
            ? [.. urls.Split(',').Select(url => GoText.ToUnicode(FoundingFlags.PeerUrl(url)))]
            : throw CtlException.BadArguments("member peer urls not provided");
}
