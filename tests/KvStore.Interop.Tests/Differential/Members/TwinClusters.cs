using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A <see cref="ProcessCluster"/> of etcd (side 0) and one of KvStore (side 1), whose members have the same names,
/// numbers and roles. Between two requests both sides settle: all members have applied the same entries and follow the
/// same leader, which has the same name on both sides.
/// </summary>
internal sealed class TwinClusters(string[] programs) : IDisposable
{
    private const int Founders = 3;

    /// <summary>The election timeout is long, so that a busy machine causes few elections.</summary>
    private static readonly string[] _flags =
    [
        "--cors=*",
        "--heartbeat-interval",
        "200",
        "--election-timeout",
        "2000",
        "--bcrypt-cost",
        "4",
    ];

    private static readonly RandomRequest _status = new(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
    private static readonly RandomRequest _list = new(
        GrpcPaths.MemberList,
        new MemberListRequest { Linearizable = true },
        MemberListResponse.Parser
    );

    private readonly List<TwinMember> _members = [];
    private readonly List<TwinMember> _gone = [];
    private readonly List<ProcessCluster> _sides = [];

    public MemberIds Ids { get; } = new();

    public TwinAnswers Answers => field ??= new TwinAnswers(Ids);

    /// <summary>The members that have processes, killed ones among them.</summary>
    public IReadOnlyList<TwinMember> Members => _members;

    public IReadOnlyList<TwinMember> Gone => _gone;

    public TwinMember Leader { get; private set; } = null!;

    /// <summary>The running learner, or null if the clusters have none.</summary>
    public TwinMember? Learner { get; set; }

    /// <summary>Gives root's auth token for etcd (0) or KvStore (1), or null while authentication is off.</summary>
    public Func<int, string?> RootToken { get; set; } = _ => null;

    /// <summary>The last action, for failure messages.</summary>
    public string LastAsked { get; set; } = "the start";

    /// <summary>
    /// How many times the test had to move KvStore's leadership to match the leader of the etcd cluster.
    /// </summary>
    public int Alignments { get; private set; }

    public async Task StartAsync()
    {
        foreach (var program in programs)
        {
            var options = new ProcessClusterOptions
            {
                Members = Founders,
                Program = program,
                Flags = static _ => _flags,
            };
            _sides.Add(await ProcessCluster.MakeAsync(options));
        }

        await Task.WhenAll(_sides.Select(static side => side.StartAllAsync()));
        var sides = _sides.ConvertAll(static side => side.Members);
        var lists = new[] { 0, 1 }.Select(side => ListAsync(side, sides[side][0].Endpoint)).ToArray();
        for (var i = 0; i < Founders; i++)
        {
            var ids = new List<ulong>();
            for (var side = 0; side < 2; side++)
                ids.Add((await lists[side]).Members.Single(member => member.Name == sides[side][i].Name).ID);
            ServerProcess[] both = [sides[0][i], sides[1][i]];
            Answers.Know(both);
            _members.Add(new TwinMember(Ids.Add(ids[0], ids[1]), both));
        }

        foreach (var member in _members)
            member.OnStarted();
        await SettleAsync();
    }

    /// <summary>
    /// Prepares one new member for the etcd cluster and one for the KvStore cluster, without adding or starting them.
    /// </summary>
    public async Task<ServerProcess[]> PrepareAsync()
    {
        var prepared = await Task.WhenAll(_sides.Select(static side => side.MakeJoinerAsync()));
        Answers.Know(prepared);
        return prepared;
    }

    /// <summary>Starts a prepared member, with the cluster's member list as its --initial-cluster.</summary>
    public async Task<TwinMember> JoinAsync(ulong number, ServerProcess[] prepared)
    {
        for (var side = 0; side < 2; side++)
        {
            var listed = (MemberListResponse)(await Leader.Asked.Grpc[side].AskAsync(_list, RootToken(side))).Response!;
            var id = Ids.IdOf(side, number);
            prepared[side] = prepared[side]
                .With(
                    "--initial-cluster",
                    string.Join(
                        ',',
                        listed.Members.SelectMany(member =>
                            member.PeerURLs.Select(url =>
                                $"{(member.ID == id ? prepared[side].Name : member.Name.Length > 0 ? member.Name : $"ghost{member.ID}")}={url}"
                            )
                        )
                    )
                );
            _sides[side].Substitute(prepared[side]);
        }

        var joined = new TwinMember(number, prepared);
        _members.Add(joined);
        await joined.StartAsync();
        return joined;
    }

    /// <summary>Waits until a removed member's processes exit, and returns their exit codes.</summary>
    public async Task<int[]> LeaveAsync(TwinMember member)
    {
        _members.Remove(member);
        _gone.Add(member);
        return await member.UntilEndedAsync(Timeouts.Usual);
    }

    public async Task SettleAsync()
    {
        using var timeout = new CancellationTokenSource(Timeouts.Usual);
        var seen = "";
        try
        {
            await Until.TrueAsync(
                HaveTheSameLeaderAsync,
                interval: TimeSpan.FromMilliseconds(20),
                cancellationToken: timeout.Token
            );
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"the clusters did not come to rest after {LastAsked}:\n{seen}");
        }

        async Task<bool> HaveTheSameLeaderAsync()
        {
            var sides = await Task.WhenAll(LeaderAsync(0), LeaderAsync(1));
            seen = $"{sides[0].Seen}\n{sides[1].Seen}";
            if (sides[0].Leader is not { } wanted || sides[1].Leader is not { } got)
                return false;
            Leader = wanted;
            if (wanted == got)
                return true;
            Alignments++;
            var move = new RandomRequest(
                GrpcPaths.MoveLeader,
                new MoveLeaderRequest { TargetID = Ids.IdOf(1, wanted.Number) },
                MoveLeaderResponse.Parser
            );
            await got.Asked.Grpc[1].AskAsync(move, RootToken(1));
            return false;
        }
    }

    public void Dispose()
    {
        foreach (var member in _members.Concat(_gone))
            member.Dispose();
        _sides.ForEach(static side => side.Dispose());
    }

    private static async Task<MemberListResponse> ListAsync(int side, string endpoint)
    {
        using var peer = new Peer(endpoint);
        return (MemberListResponse)(
            (await peer.AskAsync(_list)).Response
            ?? throw new InvalidOperationException($"side {side} does not list its members")
        );
    }

    /// <summary>
    /// Returns the leader of the etcd cluster (side 0) or the KvStore cluster (side 1). The leader is null until all
    /// running members follow it and have applied all its entries.
    /// </summary>
    private async Task<(TwinMember? Leader, string Seen)> LeaderAsync(int side)
    {
        var answers = await Task.WhenAll(
            _members
                .Where(member => member.IsUp)
                .Select(member => member.Asked.Grpc[side].AskAsync(_status, RootToken(side)))
        );
        var seen = string.Join('\n', answers.Select(answer => $"{answer.Error}{answer.Response}"));
        var statuses = answers.Select(answer => answer.Response).OfType<StatusResponse>().ToArray();
        var isAtRest =
            statuses.Length == answers.Length
            && statuses.All(status =>
                status.Leader != 0
                && status.Leader == statuses[0].Leader
                && status.RaftAppliedIndex == statuses[0].RaftAppliedIndex
                && status.RaftAppliedIndex == status.RaftIndex
                && status.Header.Revision == statuses[0].Header.Revision
            );
        return (
            isAtRest
                ? _members.Find(member => member.IsUp && Ids.IdOf(side, member.Number) == statuses[0].Leader)
                : null,
            seen
        );
    }
}
