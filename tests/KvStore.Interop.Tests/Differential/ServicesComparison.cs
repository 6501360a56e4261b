using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Interop.Tests;

/// <summary>
/// Sends the same request as the same caller to both servers, over gRPC or JSON, and compares the answers. Counts
/// requests by service, and intended differences by their number in docs/internals/testing/differential.md.
/// </summary>
internal sealed class ServicesComparison(Prng random, Membership members)
{
    private const int JsonOneIn = 3;
    private const int SpoiledOneIn = 6;

    private readonly JsonEncoding _encoding = new(random.Fork());
    private readonly SortedDictionary<string, int> _byService = new(StringComparer.Ordinal);
    private readonly SortedDictionary<int, int> _byDesign = [];
    private readonly HashSet<string> _paths = [];
    private readonly Dictionary<string, string[]> _tokens = new()
    {
        [AuthRequestGenerator.Stranger] = ["abcdefghijklmnop.3", "abcdefghijklmnop.3"],
    };

    public Differences Differences { get; } = new();

    public int Answered { get; private set; }

    public int Denied { get; private set; }

    /// <summary>The number of distinct RPC methods that were called.</summary>
    public int Rpcs => _paths.Count;

    public string Summary =>
        $"{string.Join(", ", _byService.Select(entry => $"{entry.Key} {entry.Value}"))}; explained: {string.Join(", ", _byDesign.Select(entry => $"no. {entry.Key} {entry.Value} times"))}; unexplained {Differences.Count}";

    /// <summary>The token that one of the two servers gave a caller, or null if the caller has none.</summary>
    public string? TokenOf(int side, string caller) => _tokens.GetValueOrDefault(caller)?[side];

    /// <summary>Sends a request to both servers. Returns etcd's response, or null if either server refused.</summary>
    public async Task<IMessage?> AskAsync(ServerPair servers, string caller, RandomRequest request, string where)
    {
        var service = request.Path.Split('/')[1].Split('.')[1];
        Count(_byService, service);
        _paths.Add(request.Path);
        if (!random.Chance(1, JsonOneIn) || request.Message.CalculateSize() > 100_000)
        {
            var answers = await Task.WhenAll(
                new[] { 0, 1 }.Select(side => servers.Grpc[side].AskAsync(ForSide(side), TokenOf(side, caller)))
            );
            if (WasDropped(request, answers[0].Error))
                answers[0] = await servers.Grpc[0].AskAsync(ForSide(0), TokenOf(0, caller));
            return Compare(
                request,
                answers[0].Response,
                answers[0].Error,
                answers[1].Response,
                answers[1].Error,
                where
            );
        }

        Count(_byService, "as JSON");
        return await AskInJsonAsync(servers, caller, request, where);

        RandomRequest ForSide(int side) => request with { Message = members.ForSide(side, request.Message) };
    }

    private async Task<IMessage?> AskInJsonAsync(ServerPair servers, string caller, RandomRequest request, string where)
    {
        var paths = JsonPeer.PathsOf(request.Path);
        var path = paths[random.Below(paths.Length)];
        // With the same seed, both servers get the same JSON, except for the member IDs.
        var seed = random.NextUInt64();
        var bodies = new[] { 0, 1 }
            .Select(side => new JsonEncoding(new Prng(seed)).Of(members.ForSide(side, request.Message)))
            .ToArray();
        var isSpoiled = IsHarmless(request.Message) && random.Chance(1, SpoiledOneIn);
        if (isSpoiled)
        {
            Count(_byService, "spoiled JSON");
            bodies[0] = bodies[1] = Mutation.Of(bodies[0], _encoding.Of(request.Message), random);
        }

        where += $" as {path} {System.Text.Encoding.Latin1.GetString(bodies[0])}";
        var answers = await Task.WhenAll(
            new[] { 0, 1 }.Select(side =>
                servers.Json[side].AskAsync(request, path, bodies[side], TokenOf(side, caller))
            )
        );
        if (WasDropped(request, answers[0].Error))
            answers[0] = await servers.Json[0].AskAsync(request, path, bodies[0], TokenOf(0, caller));
        var left = answers[0];
        var right = answers[1];
        if (isSpoiled && IsUnknownSort(request, left.Error, right.Error))
        {
            Count(_byDesign, 3);
            return null;
        }

        var before = Differences.Count;
        var answer = Compare(request, left.Response, left.Error, right.Response, right.Error, where);
        if (
            Differences.Count == before
            && left.Error == right.Error
            && Form(request, left.Form) != Form(request, right.Form)
        )
            Differences.Add(where, left.Form, right.Form);
        // If the test corrupted the request's JSON, the servers may have read it as another request. So return no
        // response, except for puts and deletes.
        return isSpoiled && request.Message is not (PutRequest or DeleteRangeRequest) ? null : answer;
    }

    /// <summary>
    /// Whether etcd dropped a membership change, which must then be retried (difference by design 24 in
    /// compatibility.md).
    /// </summary>
    private bool WasDropped(RandomRequest request, string error)
    {
        var isDropped =
            request.Message is MemberAddRequest or MemberRemoveRequest or MemberUpdateRequest or MemberPromoteRequest
            // A timeout shows as the HTTP/2 error CANCEL if the stream's reset arrives before the response. etcdctl
            // also reports either error.
            && (
                error == "DeadlineExceeded: context deadline exceeded"
                || error.Contains("error code 'CANCEL'", StringComparison.Ordinal)
            );
        if (isDropped)
            Count(_byDesign, 24);
        return isDropped;
    }

    private IMessage? Compare(
        RandomRequest request,
        IMessage? left,
        string leftError,
        IMessage? right,
        string rightError,
        string where
    )
    {
        if (leftError != rightError)
        {
            if (RefusalComparison.Explanation(request.Message, leftError, rightError) is { } number)
                Count(_byDesign, number);
            else
                Differences.Add(
                    where,
                    leftError.Length > 0 ? leftError : $"{left}",
                    rightError.Length > 0 ? rightError : $"{right}"
                );
        }

        Denied += leftError.StartsWith("PermissionDenied", StringComparison.Ordinal) ? 1 : 0;
        if (left is null || right is null)
            return null;
        Answered++;
        if (request.Message is AuthenticateRequest login)
            Remember(login.Name, ((AuthenticateResponse)left).Token, ((AuthenticateResponse)right).Token);
        members.OnAnswered(request.Message, left, right);
        var want = Show(0, request.Message, left);
        var got = Show(1, request.Message, right);
        if (want != got)
            Differences.Add(where, want, got);
        return left;
    }

    /// <summary>Stores a user's new tokens, and keeps the previous tokens for callers that still send them.</summary>
    private void Remember(string user, string expected, string actual)
    {
        if (_tokens.TryGetValue(user, out var former))
            _tokens[AuthRequestGenerator.Former(user)] = former;
        _tokens[user] = [expected, actual];
    }

    private string Show(int side, IMessage request, IMessage response)
    {
        if (response.Descriptor.FindFieldByName("header")?.Accessor.GetValue(response) is ResponseHeader header)
        {
            (header is { ClusterId: not 0, MemberId: not 0, RaftTerm: not 0 })
                .Should()
                .BeTrue($"side {side} has an empty header: {response}");
            header.ClusterId = 0;
            header.MemberId = 0;
            header.RaftTerm = 0;
        }

        switch (response)
        {
            case AuthenticateResponse token:
                token.Token = token.Token.Length > 16 ? "a token" : "too short";
                break;
            case HashResponse hash:
                // This hash covers the whole storage file, whose format differs between the servers.
                hash.Hash = 0;
                break;
            case HashKVResponse { HashRevision: not 0 }:
                Count(_byDesign, 6);
                break;
        }

        return members.Show(side, response) ?? AnswerComparison.Normalize(request, response);
    }

    /// <summary>
    /// Takes the list of a JSON response's fields and types, and removes the fields that may differ between the
    /// servers. KvStore has the fields that etcd added in 3.6 (differences by design 6 and 19 in differential.md). If a
    /// range's limit falls among keys that tie in the sort, the servers may return different keys, with or without a
    /// lease or value (see <see cref="AnswerComparison"/>).
    /// </summary>
    private static string Form(RandomRequest request, string form) =>
        request.Message switch
        {
            HashKVRequest => form.Replace(" .hash_revision:String", "", StringComparison.Ordinal),
            StatusRequest => form.Replace(" .dbSizeQuota:String", "", StringComparison.Ordinal)
                .Replace(" .storageVersion:String", "", StringComparison.Ordinal),
            RangeRequest { SortTarget: not RangeRequest.Types.SortTarget.Key }
                when form.Contains(" .more:True", StringComparison.Ordinal) => form.Replace(
                    " .kvs[].lease:String",
                    "",
                    StringComparison.Ordinal
                )
                .Replace(" .kvs[].value:String", "", StringComparison.Ordinal),
            // Ignore whether returned keys have a lease or value. A transaction may contain sorted ranges with a limit
            // at any depth, and for those the servers may return different keys.
            TxnRequest => string.Join(
                ' ',
                form.Split(' ')
                    .Where(field =>
                        !field.EndsWith("kvs[].lease:String", StringComparison.Ordinal)
                        && !field.EndsWith("response_range.kvs[].value:String", StringComparison.Ordinal)
                    )
            ),
            _ => form,
        };

    private static bool IsUnknownSort(RandomRequest request, string expected, string actual) =>
        request.Message is RangeRequest
        && expected.Length == 0
        && actual == "InvalidArgument: etcdserver: invalid sort option";

    /// <summary>
    /// Whether the test may corrupt this request's JSON. A corrupted request must not make a server choose an ID, make
    /// a lease expire, or crash etcd.
    /// </summary>
    private static bool IsHarmless(IMessage message) =>
        message
            is RangeRequest
                or PutRequest
                or DeleteRangeRequest
                or LeaseTimeToLiveRequest
                or LeaseLeasesRequest
                or LeaseKeepAliveRequest
                or MemberListRequest
                or AuthUserGetRequest
                or AuthUserListRequest
                or AuthRoleListRequest
                or AuthUserGrantRoleRequest
                or AuthStatusRequest;

    private static void Count<T>(SortedDictionary<T, int> counts, T what)
        where T : notnull => counts[what] = counts.GetValueOrDefault(what) + 1;
}
