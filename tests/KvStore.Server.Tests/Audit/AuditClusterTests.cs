using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Two users per member make random calls, and cancel some. A lease expires, and the leadership moves. Then the three
/// members' audit logs are compared with the events from a watch of all keys. To trace each change, a user's name
/// begins with the name of the member that it calls, and each value names the user who wrote it.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class AuditClusterTests
{
    private const string Secret = "canary-";
    private const string Expiring = "expiring";

    private static readonly int _seed = Setting("KVSTORE_SEED", 1);
    private static readonly int _calls = Setting("KVSTORE_AUDIT", 30);

    /// <summary>The user who made each acknowledged delete, by the delete's revision.</summary>
    private readonly ConcurrentDictionary<long, string> _deleters = new();

    [Fact]
    public async Task RandomRun_LeavesEveryChangeOnceAndInOrder_OnTheMemberThatTookTheCall()
    {
        using var folder = new TestFolder();
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, name =>
            ["--audit-log", folder.Combine(name), "--bcrypt-cost", "4"]
        );
        using var first = cluster.Connect(cluster.Members[0]);
        await UnlockByJsonAsync(cluster, cluster.Members[1]);
        var users = cluster
            .Members.SelectMany(member => "ab".Select(letter => (Member: member, Name: member.Name + letter)))
            .ToList();
        await AddUsersAsync(first, [.. users.Select(user => user.Name), "root", "client"]);
        await PutExpiringKeyAsync(first);

        await Task.WhenAll([
            .. users.Select((user, i) => RunAsync(cluster, user.Member, user.Name, new Random((_seed * 10) + i))),
            MoveLeaderAsync(cluster),
        ]);
        var history = await HistoryAsync(first);
        foreach (var member in cluster.Members)
            await UntilWrittenAsync(cluster, member, folder.Combine(member.Name));

        var lines = cluster.Members.SelectMany(member => ReadTrail(folder.Combine(member.Name), member.Name)).ToList();
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"seed {_seed}: {history.Count} revisions, {lines.Count(line => line["resolves"] is not null)} applied after their call ended"
        );
        // Ignore audit lines beyond the last revision that the test's watch saw, because a cancelled call may still be
        // applied later.
        var changes = lines
            .Where(line => line["changed"] is not null && Revision(line) <= history.Keys.Max())
            .OrderBy(line => (long)line["index"]!)
            .ToList();
        changes.Select(Revision).Should().Equal(history.Keys);
        foreach (var line in changes)
            AssertMatches(line, history[Revision(line)]);
        lines
            .Where(line => Text(line, "via") == "/v3/lock/unlock")
            .Should()
            .NotBeEmpty()
            .And.AllSatisfy(line => AssertCaller(line, "m2"));

        // A stopping member may drop its last audit lines on a slow disk, but must then log that it did.
        var stopped = cluster.Members[0];
        await stopped.TerminateAsync();
        if (
            !stopped.Process.Errors.Contains(
                "could not write the last lines of the audit log",
                StringComparison.Ordinal
            )
        )
            File.ReadLines(folder.Combine(stopped.Name)).Last().Should().Contain("\"event\":\"stop\"");
    }

    /// <summary>
    /// Waits until a member's audit log is complete. It sends one last delete and waits for its audit line, which
    /// follows the lines of all earlier requests.
    /// </summary>
    private static async Task UntilWrittenAsync(ProcessCluster cluster, ServerProcess member, string path)
    {
        using var channel = cluster.Connect(member);
        await RetryAsync(channel, "KV/DeleteRange", new DeleteRangeRequest { Key = Bytes("last") });
        await Until.TrueAsync(
            () => WholeLines(path).Any(line => Text(line, "key") == "last" && line["index"] is not null),
            Timeouts.Longer,
            interval: TimeSpan.FromMilliseconds(50)
        );
    }

    private static List<JsonNode> WholeLines(string path) =>
        [.. File.ReadAllText(path).Split('\n')[..^1].Select(line => JsonNode.Parse(line)!)];

    private static async Task UnlockByJsonAsync(ProcessCluster cluster, ServerProcess member)
    {
        using var http = GatewayTlsTests.Client(cluster);
        using var patience = new CancellationTokenSource(Timeouts.Longer);
        await Until.TrueAsync(
            IsUnlockedAsync,
            interval: TimeSpan.FromMilliseconds(50),
            cancellationToken: patience.Token
        );

        async Task<bool> IsUnlockedAsync()
        {
            try
            {
                var answer = await GatewayTlsTests.PostAsync(http, member, "/v3/lock/unlock", """{"key":"YQ=="}""");
                return answer.Status == System.Net.HttpStatusCode.OK;
            }
            catch (HttpRequestException) when (!patience.IsCancellationRequested)
            {
                // On a busy machine, the member may time out the TLS handshake. The caller then retries.
                return false;
            }
        }
    }

    private static List<JsonNode> ReadTrail(string path, string member)
    {
        File.ReadAllText(path).Should().NotContain(Secret);
        var lines = WholeLines(path);
        Texts(lines, "member").Distinct().Should().Equal(member);
        Texts(lines, "event").Should().Equal("start");
        lines
            .Select(line => (long?)line["index"])
            .OfType<long>()
            .Should()
            .BeInAscendingOrder()
            .And.OnlyHaveUniqueItems();
        Texts(lines, "resolves").Except(Texts(lines, "pending")).Should().BeEmpty();
        return lines;
    }

    private void AssertMatches(JsonNode line, List<Event> events)
    {
        var puts = events.Where(change => change.Type == Event.Types.EventType.Put).ToList();
        var written =
            Text(line, "method") == "KV/Put" ? [line] : Items(line, "operations").Where(op => Text(op, "op") == "Put");
        written.Select(KeyOf).Should().Equal(puts.Select(put => put.Kv.Key));
        Items(line, "deleted").Select(KeyOf).Should().Equal(events.Except(puts).Select(delete => delete.Kv.Key));
        ((int)line["changed"]!, Text(line, "result")).Should().Be((events.Count, "OK"));
        if (events[0].Kv.Key == Bytes(Expiring))
        {
            (Text(line, "method"), Text(line, "user"))
                .Should()
                .Be(puts.Count > 0 ? ("KV/Put", "client") : ("Auto/LeaseExpiry", null));
            return;
        }

        var user = Text(line, "user")!;
        AssertCaller(line, member: user[..^1]);
        puts.Should().NotContain(put => put.Kv.Value != Bytes(Secret + user));
        if (_deleters.TryGetValue(Revision(line), out var deleter))
            user.Should().Be(deleter);
    }

    private static void AssertCaller(JsonNode line, string member)
    {
        (Text(line, "member"), Text(line, "certificate")).Should().Be((member, "client"));
        Text(line, "address").Should().StartWith("127.0.0.1:");
    }

    private async Task RunAsync(ProcessCluster cluster, ServerProcess member, string user, Random random)
    {
        using var channel = cluster.Connect(member);
        var login = await RetryAsync(
            channel,
            "Auth/Authenticate",
            new AuthenticateRequest { Name = user, Password = Secret }
        );
        var headers = new Metadata { { "token", AuthenticateResponse.Parser.ParseFrom(login.Span).Token } };
        var answered = 0;
        var failures = 0;
        while (answered < _calls)
        {
            var (method, request) = Draw(random, Bytes(Secret + user));
            var timeout =
                random.Next(5) == 0 ? TimeSpan.FromMilliseconds(random.Next(1, 8)) : TimeSpan.FromSeconds(2 + failures);
            try
            {
                var answer = await channel.UnaryAsync(
                    GrpcPaths.EtcdPackage + method,
                    request.ToByteArray(),
                    new CallOptions { Headers = headers, Timeout = timeout }
                );
                if (
                    request is DeleteRangeRequest
                    && DeleteRangeResponse.Parser.ParseFrom(answer.Span) is { Deleted: > 0 } deleted
                )
                    _deleters[deleted.Header.Revision] = user;
                answered++;
                failures = 0;
            }
            catch (GrpcException) when (++failures < 100)
            {
                // A failed call needs no retry, because a watch later shows whether it took effect. After every ten
                // failures in a row, wait for a leader by retrying a read.
                if (failures % 10 == 0)
                    await RetryAsync(channel, "KV/Range", new RangeRequest { Key = Bytes("a") });
            }
        }
    }

    private static (string Method, IMessage Request) Draw(Random random, ByteString value)
    {
        // Half of the keys are not UTF-8.
        ByteString Key() => ByteString.CopyFrom((byte)'k', (byte)(16 * random.Next(16)));
        PutRequest Put() =>
            new()
            {
                Key = Key(),
                Value = value,
                Lease = Math.Max(random.Next(-3, 3), 0),
            };
        DeleteRangeRequest Delete() => new() { Key = Key(), RangeEnd = random.Next(2) == 0 ? Key() : ByteString.Empty };
        TxnRequest Txn(bool nests) =>
            new()
            {
                Compare =
                {
                    new Compare
                    {
                        Key = Key(),
                        Target = Compare.Types.CompareTarget.Value,
                        Result = Compare.Types.CompareResult.NotEqual,
                        Value = value,
                    },
                },
                Success =
                {
                    new RequestOp { RequestPut = Put() },
                    new RequestOp { RequestDeleteRange = Delete() },
                },
                Failure =
                {
                    nests ? new RequestOp { RequestTxn = Txn(nests: false) } : new RequestOp { RequestPut = Put() },
                },
            };
        return random.Next(10) switch
        {
            < 4 => ("KV/Put", Put()),
            < 7 => ("KV/Txn", Txn(nests: true)),
            7 => ("KV/DeleteRange", Delete()),
            8 => ("Lease/LeaseGrant", new LeaseGrantRequest { ID = random.Next(1, 3), TTL = 3600 }),
            _ => ("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = random.Next(1, 3) }),
        };
    }

    private static async Task AddUsersAsync(GrpcChannel channel, string[] users)
    {
        foreach (var user in users)
        {
            await RetryAsync(channel, "Auth/UserAdd", new AuthUserAddRequest { Name = user, Password = Secret });
            await RetryAsync(
                channel,
                "Auth/UserGrantRole",
                new AuthUserGrantRoleRequest { User = user, Role = "root" }
            );
        }

        await RetryAsync(channel, "Auth/AuthEnable", new AuthEnableRequest());
    }

    private static async Task PutExpiringKeyAsync(GrpcChannel channel)
    {
        // On a busy machine, the lease may expire before the put.
        var lease = 100;
        do await RetryAsync(channel, "Lease/LeaseGrant", new LeaseGrantRequest { ID = ++lease, TTL = 1 });
        while ((await RetryAsync(channel, "KV/Put", new PutRequest { Key = Bytes(Expiring), Lease = lease })).IsEmpty);
    }

    private static async Task MoveLeaderAsync(ProcessCluster cluster)
    {
        foreach (var member in cluster.Members)
        {
            using var channel = cluster.Connect(member);
            var list = MemberListResponse.Parser.ParseFrom(
                (await RetryAsync(channel, "Cluster/MemberList", new MemberListRequest())).Span
            );
            await RetryAsync(
                channel,
                "Maintenance/MoveLeader",
                new MoveLeaderRequest { TargetID = list.Members.First(other => other.ID != list.Header.MemberId).ID }
            );
        }
    }

    /// <summary>
    /// Returns all watch events up to the current revision, by revision. If the test's leased key still exists, the
    /// watch goes on until that key expires.
    /// </summary>
    private static async Task<SortedDictionary<long, List<Event>>> HistoryAsync(GrpcChannel channel)
    {
        var now = RangeResponse.Parser.ParseFrom(
            (await RetryAsync(channel, "KV/Range", new RangeRequest { Key = Bytes(Expiring) })).Span
        );
        var last = now.Header.Revision;
        var awaitsExpiry = now.Count > 0;
        using var watch = channel.OpenStream(GrpcPaths.Watch, new CallOptions { Timeout = Timeouts.Longer });
        await watch.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Bytes("\0"),
                    RangeEnd = Bytes("\0"),
                    StartRevision = 1,
                },
            }.ToByteArray()
        );
        var history = new SortedDictionary<long, List<Event>>();
        while (awaitsExpiry || !history.ContainsKey(last))
        {
            (await watch.MoveNextAsync()).Should().BeTrue();
            foreach (
                var events in WatchResponse
                    .Parser.ParseFrom(watch.Current.Span)
                    .Events.GroupBy(change => change.Kv.ModRevision)
            )
            {
                history.Add(events.Key, [.. events]);
                awaitsExpiry &= events.Key <= last || events.First().Kv.Key != Bytes(Expiring);
            }
        }

        return history;
    }

    /// <summary>
    /// Retries a call that fails, for example during an election. Errors such as "already exists", "not found" and "not
    /// leader" are not retried, and give an empty result.
    /// </summary>
    private static async Task<ReadOnlyMemory<byte>> RetryAsync(GrpcChannel channel, string method, IMessage request)
    {
        using var patience = new CancellationTokenSource(Timeouts.Longer);
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (true)
        {
            try
            {
                return await channel.UnaryAsync(
                    GrpcPaths.EtcdPackage + method,
                    request.ToByteArray(),
                    new CallOptions { Timeout = Timeouts.Longer }
                );
            }
            catch (GrpcException refused) when (refused.Code is StatusCode.FailedPrecondition or StatusCode.NotFound)
            {
                return default;
            }
            catch (GrpcException) when (!patience.IsCancellationRequested)
            {
                await poll.WaitForNextTickAsync();
            }
        }
    }

    private static long Revision(JsonNode line) => (long)line["revision"]!;

    private static string? Text(JsonNode line, string field) => (string?)line[field];

    private static IEnumerable<string> Texts(List<JsonNode> lines, string field) =>
        lines.Select(line => Text(line, field)).OfType<string>();

    private static IEnumerable<JsonNode> Items(JsonNode line, string list) =>
        line[list]?.AsArray().OfType<JsonNode>() ?? [];

    private static ByteString KeyOf(JsonNode item) =>
        Text(item, "key") is { } key ? Bytes(key) : ByteString.FromBase64(Text(item, "key_base64"));

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static int Setting(string name, int standard) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), CultureInfo.InvariantCulture, out var value)
            ? value
            : standard;
}
