using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests calls that share a login, and credentials that change while the client runs. The fake member issues its
/// current password as the token.
/// </summary>
public sealed class LoginTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private ScriptedMember _member = null!;
    private volatile string _secret = "first";
    private Task _answering = Task.CompletedTask;
    private int _logins;
    private int _firstKnownLogin;

    private KvClientOptions Options =>
        new()
        {
            Endpoints = [_member.Endpoint],
            User = "ada",
            Time = _time,
        };

    public async ValueTask InitializeAsync() =>
        _member = await ScriptedMember.StartAsync(service =>
            service
                .AddMethod(
                    ScriptedMember.Authenticate,
                    new UnaryServerMethod<AuthenticateRequest, AuthenticateResponse>(AuthenticateAsync)
                )
                .Unary(ScriptedMember.Range, (_, call) =>
                    call.RequestHeaders.GetValue("token") == _secret && _logins >= _firstKnownLogin
                        ? new RangeResponse { Header = new() }
                        : throw ScriptedMember.Refusal(
                            new(StatusCode.Unauthenticated, "etcdserver: invalid auth token")
                        )
                )
        );

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task Calls_WhoseLoginGetsNoAnswer_AllFailAfterOneTimeout()
    {
        _answering = new TaskCompletionSource().Task;
        using var client = new KvClient(Options with { Password = "first" });
        var calls = Enumerable.Range(0, 30).Select(_ => client.Kv.GetAsync("key")).ToList();
        await Until.TrueAsync(() => _logins == 1);

        _time.Advance(client.Options.CallTimeout!.Value);

        foreach (var call in calls)
        {
            var failed = await Awaiting(() => call.WaitAsync(Timeouts.Usual)).Should().ThrowAsync<GrpcException>();
            (failed.Which.Code, failed.Which.IsOfLogIn).Should().Be((StatusCode.DeadlineExceeded, true));
        }

        _logins.Should().Be(1);
    }

    [Fact]
    public async Task Caller_ThatCancels_LeavesTheLoginToTheOthers()
    {
        var answer = new TaskCompletionSource();
        _answering = answer.Task;
        using var client = new KvClient(Options with { Password = "first" });
        using var impatient = new CancellationTokenSource();
        var first = client.Kv.GetAsync("key", cancellationToken: impatient.Token);
        var second = client.Kv.GetAsync("key");
        await Until.TrueAsync(() => _logins == 1);

        await impatient.CancelAsync();
        await Awaiting(() => first).Should().ThrowAsync<OperationCanceledException>();
        answer.SetResult();

        await second;
        _logins.Should().Be(1);
    }

    [Fact]
    public async Task NewTokens_ThatAnotherMemberDoesNotKnowYet_AreReplaced()
    {
        _firstKnownLogin = 3;
        using var client = new KvClient(
            Options with
            {
                Endpoints = [_member.Endpoint, _member.Endpoint],
                Password = "first",
            }
        );
        await client.Kv.GetAsync("key");
        _logins.Should().Be(3);
    }

    [Fact]
    public async Task RefusedPassword_IsTriedAgainOnlyAfterABackoff()
    {
        using var client = new KvClient(Options with { Password = "second" });
        for (var i = 0; i < 10; i++)
            await Awaiting(() => client.Kv.GetAsync("key"))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
                .WithMessage("*authentication failed*");
        _logins.Should().Be(1);

        _secret = "second";
        _time.Advance(TimeSpan.FromSeconds(1));
        await client.Kv.GetAsync("key");
        _logins.Should().Be(2);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Provider_IsAskedOnceForEachSecret(bool isToken)
    {
        var asked = 0;
        using var client = Connect(isToken, _ =>
        {
            asked++;
            return ValueTask.FromResult(isToken ? _secret + "\n" : _secret);
        });
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => client.Kv.GetAsync("key")));
        _secret = "second";
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => client.Kv.GetAsync("key")));
        (asked, _logins).Should().Be((2, isToken ? 0 : 2));
    }

    [Fact]
    public async Task TokenProvider_ThatRepeatsARefusedToken_IsAskedAgainOnlyAfterABackoff()
    {
        var asked = 0;
        using var client = Connect(isToken: true, _ => ValueTask.FromResult(++asked <= 2 ? "old" : _secret));
        for (var i = 0; i < 10; i++)
            await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>();
        asked.Should().Be(2);

        _time.Advance(TimeSpan.FromSeconds(1));
        await client.Kv.GetAsync("key");
    }

    [Fact]
    public async Task Provider_ThatFailsForAWhile_DelaysTheCall()
    {
        var asked = 0;
        using var client = new KvClient(
            Options with
            {
                Time = new SkippedPauses(),
                PasswordProvider = _ => ++asked < 3 ? throw new IOException("the vault is sealed") : new(_secret),
            }
        );
        await client.Kv.GetAsync("key");
        (asked, _logins).Should().Be((3, 1));
    }

    [Fact]
    public async Task PasswordProvider_ThatLagsBehindARotation_DelaysTheCall()
    {
        var asked = 0;
        using var client = new KvClient(
            Options with
            {
                Time = new SkippedPauses(),
                PasswordProvider = _ => new(++asked < 4 ? "first" : "second"),
            }
        );
        await client.Kv.GetAsync("key");

        _secret = "second";
        await client.Kv.GetAsync("key");
        _logins.Should().Be(4);
    }

    [Fact]
    public async Task PasswordProvider_WhoseFirstPasswordIsWrong_FailsAtOnce()
    {
        using var client = Connect(isToken: false, static _ => new("wrong"));
        var failed = await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>();
        failed.WithMessage("*authentication failed*").Which.IsTransient().Should().BeFalse();
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("two\nlines")]
    public async Task TokenProvider_WithoutAUsableToken_IsNamedInTheError(string? token)
    {
        using var client = new KvClient(Options with { Time = new SkippedPauses(), TokenProvider = _ => new(token!) });
        var failed = await Awaiting(() => client.Kv.GetAsync("key")).Should().ThrowExactlyAsync<GrpcException>();
        failed.WithMessage("*the TokenProvider failed: it returned no token*").Which.NeverSent.Should().BeTrue();
    }

    [Fact]
    public async Task Provider_ThatNeverReturns_EndsWithTheCallTimeout()
    {
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var client = Connect(isToken: false, _ =>
        {
            asked.SetResult();
            return new(new TaskCompletionSource<string>().Task);
        });
        var call = client.Kv.GetAsync("key");
        await asked.Task;
        _time.Advance(client.Options.CallTimeout!.Value);
        await Awaiting(() => call.WaitAsync(Timeouts.Usual))
            .Should()
            .ThrowExactlyAsync<GrpcException>()
            .WithMessage("*PasswordProvider*CallTimeout*");
    }

    private KvClient Connect(bool isToken, Func<CancellationToken, ValueTask<string>> provider) =>
        new(isToken ? Options with { TokenProvider = provider } : Options with { PasswordProvider = provider });

    private async Task<AuthenticateResponse> AuthenticateAsync(AuthenticateRequest request, ServerCallContext call)
    {
        Interlocked.Increment(ref _logins);
        await _answering.WaitAsync(call.CancellationToken);
        return request.Password == _secret
            ? new AuthenticateResponse { Token = _secret }
            : throw ScriptedMember.Refusal(
                new(StatusCode.InvalidArgument, "etcdserver: authentication failed, invalid user ID or password")
            );
    }
}
