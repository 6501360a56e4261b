using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Sends a weighted random mix of requests to all services of etcd and KvStore, as various callers. It tracks the
/// servers' state from the responses, and chooses later requests to fit that state.
/// </summary>
internal sealed class ServicesMix
{
    private const string Root = "root";
    private const int ExpiringKeys = 3;

    private readonly ServerPair _servers;
    private readonly ulong _seed;
    private readonly Prng _random;
    private readonly AuthRequestGenerator _auth;
    private readonly MaintenanceRequests _maintenance;
    private readonly ClusterRequests _cluster;
    private readonly Membership _members = new();
    private readonly HashSet<string> _deletedUsers = [];
    private bool _isAuthOn;
    private bool _isRootIn;

    public ServicesMix(ServerPair servers, ulong seed)
    {
        _servers = servers;
        _seed = seed;
        _random = new Prng(seed + 1_000);
        _auth = new AuthRequestGenerator(seed);
        _maintenance = new MaintenanceRequests(_random.Fork());
        _cluster = new ClusterRequests(_random.Fork(), _members);
        Comparison = new ServicesComparison(_random.Fork(), _members);
    }

    public ServicesComparison Comparison { get; }

    /// <summary>How many leases have expired on both servers.</summary>
    public int Expired { get; private set; }

    public async Task BeginAsync()
    {
        var everybody = new RandomRequest(GrpcPaths.MemberList, new MemberListRequest(), MemberListResponse.Parser);
        _members.Begin(
            (MemberListResponse)(await _servers.Grpc[0].AskAsync(everybody)).Response!,
            (MemberListResponse)(await _servers.Grpc[1].AskAsync(everybody)).Response!
        );
        foreach (var request in AuthRequestGenerator.Beginning())
            await Comparison.AskAsync(_servers, AuthRequestGenerator.Nobody, request, "beginning");
        _isAuthOn = true;
        _isRootIn = true;
    }

    /// <summary>
    /// Recreates root if necessary, and logs it in. Without root's token, all changes of users and roles would be
    /// refused. Without the root user, authentication could not be enabled again.
    /// </summary>
    public async Task LogInAsync(string password)
    {
        if (!_isAuthOn)
        {
            foreach (var request in AuthRequestGenerator.Restoring())
                await Comparison.AskAsync(_servers, AuthRequestGenerator.Nobody, request, "restoring root");
        }

        _isRootIn |=
            await Comparison.AskAsync(
                _servers,
                AuthRequestGenerator.Nobody,
                AuthRequestGenerator.LogIn(Root, password),
                "log in"
            )
                is not null;
    }

    public async Task StepAsync(int number)
    {
        var (caller, request) = Next();
        var answer = await Comparison.AskAsync(
            _servers,
            caller,
            request,
            $"seed {_seed}, request {number} by '{caller}': {request.Path} {request.Message}"
        );
        if (answer is null)
            return;
        _auth.Keys.Observe(request, answer);
        if (request.Message is AlarmRequest alarm)
            _maintenance.OnAnswered(alarm, (AlarmResponse)answer);
        if (request.Message is AuthEnableRequest or AuthDisableRequest)
        {
            _isAuthOn = request.Message is AuthEnableRequest;
            _isRootIn = false;
        }
        else if (request.Message is AuthUserDeleteRequest deleted)
            _deletedUsers.Add(deleted.Name);
        else if (request.Message is AuthUserAddRequest added)
            _deletedUsers.Remove(added.Name);
        // A change of root's password invalidates root's tokens.
        else if (request.Message is AuthUserChangePasswordRequest { Name: Root })
            _isRootIn = false;
    }

    /// <summary>
    /// Grants a short lease on both servers, attaches keys, and waits until it expires. The TTL leaves time to attach
    /// the keys on a busy machine. Only one lease expires at a time, because several leases could expire in a different
    /// order on each server.
    /// </summary>
    public async Task ExpireAsync(int number)
    {
        if (_maintenance.HasAlarm || (_isAuthOn && !_isRootIn))
            return;
        var lease = (2 * EdgeRequests.ShortLivedLeaseMin) + number;
        await AskRootAsync(
            GrpcPaths.LeaseGrant,
            new LeaseGrantRequest { ID = lease, TTL = 4 },
            LeaseGrantResponse.Parser
        );
        for (var i = ExpiringKeys; i > 0; i--)
            await AskRootAsync(
                GrpcPaths.Put,
                new PutRequest { Key = ByteString.CopyFromUtf8($"expiring/{i}"), Lease = lease },
                PutResponse.Parser
            );
        await Task.WhenAll(UntilGoneAsync(0, lease), UntilGoneAsync(1, lease));
        Expired++;
        await AskRootAsync(
            GrpcPaths.LeaseTimeToLive,
            new LeaseTimeToLiveRequest { ID = lease, Keys = true },
            LeaseTimeToLiveResponse.Parser
        );
        await AskRootAsync(GrpcPaths.HashKv, new HashKVRequest(), HashKVResponse.Parser);
        var everything = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("expiring/"),
            RangeEnd = ByteString.CopyFromUtf8("expiring0"),
        };
        if (await AskRootAsync(GrpcPaths.Range, everything, RangeResponse.Parser) is RangeResponse left)
            left.Kvs.Should().BeEmpty();
    }

    private async Task<IMessage?> AskRootAsync(string path, IMessage message, MessageParser parser)
    {
        var request = new RandomRequest(path, message, parser);
        var answer = await Comparison.AskAsync(
            _servers,
            _isAuthOn ? Root : AuthRequestGenerator.Nobody,
            request,
            $"seed {_seed}, expiring: {path} {message}"
        );
        if (answer is not null)
            _auth.Keys.Observe(request, answer);
        return answer;
    }

    private async Task UntilGoneAsync(int side, long lease)
    {
        var request = new RandomRequest(
            GrpcPaths.LeaseTimeToLive,
            new LeaseTimeToLiveRequest { ID = lease },
            LeaseTimeToLiveResponse.Parser
        );
        await Until.ResultAsync(
            async () => await _servers.Grpc[side].AskAsync(request, Comparison.TokenOf(side, Root)),
            static answer => answer.Response is LeaseTimeToLiveResponse { GrantedTTL: 0 },
            TimeSpan.FromSeconds(60),
            interval: TimeSpan.FromMilliseconds(50)
        );
    }

    private (string Caller, RandomRequest Request) Next()
    {
        // An alarm makes the servers refuse most requests, so clear it after a few.
        if (_maintenance.HasAlarm && _random.Chance(1, 12))
            return (Root, _maintenance.Deactivate());
        while (true)
        {
            var next = Draw();
            if (
                IsComparable(next.Request)
                && !(
                    _isAuthOn
                    && AuthRequestGenerator.HasRoles(next.Caller)
                    && HasRangeThatEndsBeforeItBegins(next.Request.Message)
                )
            )
                return (_maintenance.HasAlarm && _isAuthOn ? Root : next.Caller, next.Request);
        }
    }

    /// <summary>
    /// etcd 3.5 checks no permissions while an alarm is active. So an alarm is raised only while root has a token. Root
    /// then sends every request, and no request may invalidate the token (difference by design 18 in differential.md).
    /// </summary>
    private bool IsComparable(RandomRequest request) =>
        request.Message switch
        {
            AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Activate } => !_isAuthOn || _isRootIn,
            // etcd may accept the login of a user that was deleted soon after it was added (difference by design 23 in
            // compatibility.md).
            AuthenticateRequest login => !_deletedUsers.Contains(login.Name),
            AuthEnableRequest or AuthUserChangePasswordRequest { Name: Root } => !_maintenance.HasAlarm,
            // etcd does not count the puts of a nested transaction against the quota (difference by design 20 in
            // differential.md).
            TxnRequest txn => !_maintenance.HasAlarm
                || !txn.Success.Concat(txn.Failure).Any(operation => operation.RequestTxn is not null),
            _ => true,
        };

    /// <summary>
    /// Whether etcd permits a user's reversed range depends on the shape of its tree of permissions (difference by
    /// design 22 in compatibility.md).
    /// </summary>
    private static bool HasRangeThatEndsBeforeItBegins(IMessage request) =>
        request switch
        {
            RangeRequest range => EndsBefore(range.Key, range.RangeEnd),
            DeleteRangeRequest delete => EndsBefore(delete.Key, delete.RangeEnd),
            TxnRequest txn => txn.Compare.Any(compare => EndsBefore(compare.Key, compare.RangeEnd))
                || txn.Success.Concat(txn.Failure)
                    .Any(operation =>
                        HasRangeThatEndsBeforeItBegins(
                            (IMessage?)operation.RequestRange
                                ?? (IMessage?)operation.RequestDeleteRange
                                ?? (IMessage?)operation.RequestTxn
                                ?? operation.RequestPut
                        )
                    ),
            _ => false,
        };

    private static bool EndsBefore(ByteString key, ByteString end) =>
        end.Length > 0 && end.Span is not [0] && end.Span.SequenceCompareTo(key.Span) < 0;

    private (string Caller, RandomRequest Request) Draw() =>
        _random.Below(100) switch
        {
            < 18 => (_random.Chance(4, 5) ? Root : _auth.Caller(), _auth.Change()),
            < 28 => (_random.Chance(4, 5) ? Root : _auth.Caller(), _cluster.Next()),
            < 40 => (
                _random.Chance(4, 5) ? Root : _auth.Caller(),
                _maintenance.Next(_auth.Keys.Revision, _auth.Keys.Compactions)
            ),
            < 44 => (
                _auth.Caller(),
                new RandomRequest(GrpcPaths.LeaseKeepAlive, _auth.Keys.KeepAlive(), LeaseKeepAliveResponse.Parser)
            ),
            _ => (_auth.Caller(), _auth.Keys.Next()),
        };
}
