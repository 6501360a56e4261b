using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests which calls the client retries, against a scripted member that counts the attempts.</summary>
public sealed class RepeatTests
{
    private static readonly GrpcStatus _leaderChanged = new(StatusCode.Unavailable, "etcdserver: leader changed");

    [Fact]
    public async Task Write_AnsweredUnavailable_IsNotSentAgain()
    {
        var puts = 0;
        await using var member = await ScriptedMember.StartAsync(service => service.Unary(ScriptedMember.Put, (_, _) =>
            {
                puts++;
                throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.Unavailable, "etcdserver: request timed out"));
            }));
        using var client = Connect(member.Endpoint);
        var failed = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (failed.Code, failed.Message, failed.NeverSent)
            .Should()
            .Be((StatusCode.Unavailable, "etcdserver: request timed out", false));
        puts.Should().Be(1);
    }

    [Fact]
    public async Task Read_AnsweredUnavailable_IsSentUntilItIsAnswered()
    {
        var ranges = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Range, (_, _) =>
                ++ranges < 4
                    ? throw ScriptedMember.Refusal(_leaderChanged)
                    : new RangeResponse { Header = new ResponseHeader { Revision = 7 } }
            )
        );
        using var client = Connect(member.Endpoint);
        (await client.Kv.GetRangeAsync("key")).Revision.Value.Should().Be(7);
        ranges.Should().Be(4);
    }

    [Fact]
    public async Task Transaction_IsSentAgainOnlyWhenItOnlyReads()
    {
        var transactions = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Txn, (_, _) =>
                ++transactions % 2 == 1
                    ? throw ScriptedMember.Refusal(_leaderChanged)
                    : new TxnResponse { Header = new ResponseHeader { Revision = 7 } }
            )
        );
        using var client = Connect(member.Endpoint);
        await client.Kv.Transaction().Then(Operation.Get("key")).CommitAsync();
        transactions.Should().Be(2);
        await Awaiting(() =>
                client.Kv.Transaction().Then(Operation.Get("key")).Else(Operation.Delete("key")).CommitAsync()
            )
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        transactions.Should().Be(3);
    }

    /// <summary>Half of the puts try the dead endpoint first. No put may fail or be sent twice.</summary>
    [Fact]
    public async Task Write_ToAnEndpointThatIsNotThere_GoesToTheOther()
    {
        var puts = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) =>
                new PutResponse { Header = new ResponseHeader { Revision = ++puts } }
            )
        );
        var nobody = KvStore.Testing.FreePorts.Take(1)[0];
        using var client = Connect($"http://127.0.0.1:{nobody}", member.Endpoint);
        for (var i = 1; i <= 10; i++)
            (await client.Kv.PutAsync("key", "value")).Revision.Value.Should().Be(i);
        puts.Should().Be(10);
    }

    [Fact]
    public async Task Call_ThatNobodyTakes_EndsWithItsTimeAndSaysWhy()
    {
        var nobody = KvStore.Testing.FreePorts.Take(1)[0];
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [$"http://127.0.0.1:{nobody}"],
                CallTimeout = TimeSpan.FromMilliseconds(300),
            }
        );
        var late = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        late.Code.Should().Be(StatusCode.DeadlineExceeded);
        using var canceled = new CancellationTokenSource();
        await canceled.CancelAsync();
        await Awaiting(() => client.Kv.PutAsync("key", "value", cancellationToken: canceled.Token))
            .Should()
            .ThrowAsync<OperationCanceledException>();
    }

    /// <summary>When several calls are refused for the same token, only one of them logs in again.</summary>
    [Theory]
    [InlineData("etcdserver: invalid auth token")]
    [InlineData("etcdserver: revision of auth store is old")]
    public async Task Write_RefusedForItsToken_IsSentOnceMoreWithANewOne(string refusal)
    {
        var tokens = 0;
        var done = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Authenticate, (_, _) =>
                    new AuthenticateResponse { Token = $"token-{Interlocked.Increment(ref tokens)}" }
                )
                .Unary(ScriptedMember.Put, (_, call) =>
                {
                    if (call.RequestHeaders.GetValue("token") == "token-1")
                        throw ScriptedMember.Refusal(new GrpcStatus(StatusCode.Unauthenticated, refusal));
                    Interlocked.Increment(ref done);
                    return new PutResponse { Header = new ResponseHeader { Revision = 2 } };
                })
        );
        using var client = ConnectAs("root", member.Endpoint);
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => client.Kv.PutAsync("key", "value")));
        (tokens, done).Should().Be((2, 8));
    }

    [Fact]
    public async Task Call_RefusedWithTheNewTokenToo_IsTheCallersError()
    {
        var puts = 0;
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Authenticate, (_, _) => new AuthenticateResponse { Token = "token" })
                .Unary(ScriptedMember.Put, (_, _) =>
                {
                    puts++;
                    throw ScriptedMember.Refusal(
                        new GrpcStatus(StatusCode.Unauthenticated, "etcdserver: invalid auth token")
                    );
                })
        );
        using var client = ConnectAs("root", member.Endpoint);
        var refused = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, puts).Should().Be((StatusCode.Unauthenticated, 2));
    }

    /// <summary>
    /// While authentication is off, the client tries to log in only once. It logs in again when the cluster starts to
    /// require a token.
    /// </summary>
    [Fact]
    public async Task Token_OfAClusterThatAsksForNone_IsAskedForOnce()
    {
        var asked = 0;
        var isOn = false;
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Authenticate, (_, _) =>
                {
                    asked++;
                    return isOn
                        ? new AuthenticateResponse { Token = "token" }
                        : throw ScriptedMember.Refusal(
                            new GrpcStatus(StatusCode.FailedPrecondition, "etcdserver: authentication is not enabled")
                        );
                })
                .Unary(ScriptedMember.Range, (_, call) =>
                    isOn && call.RequestHeaders.GetValue("token") is null
                        ? throw ScriptedMember.Refusal(
                            new GrpcStatus(StatusCode.InvalidArgument, "etcdserver: user name is empty")
                        )
                        : new RangeResponse { Header = new ResponseHeader { Revision = 2 } }
                )
        );
        using var client = ConnectAs("root", member.Endpoint);
        for (var i = 0; i < 3; i++)
            await client.Kv.GetAsync("key");
        asked.Should().Be(1);
        isOn = true;
        await client.Kv.GetAsync("key");
        asked.Should().Be(2);
    }

    private static KvClient Connect(params string[] endpoints) =>
        new(new KvClientOptions { Endpoints = endpoints, CallTimeout = Timeouts.Usual });

    private static KvClient ConnectAs(string user, string endpoint) =>
        new(
            new KvClientOptions
            {
                Endpoints = [endpoint],
                User = user,
                Password = "secret",
                CallTimeout = Timeouts.Usual,
            }
        );
}
