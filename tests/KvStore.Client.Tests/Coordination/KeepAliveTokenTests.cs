using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Client.Tests;

/// <summary>
/// An expired token must not cost a lease. The server checks each renewal against the token of its stream, which may be
/// a JWT that lasts five minutes.
/// </summary>
public sealed class KeepAliveTokenTests
{
    private const long Lease = 7;

    private int _tokens;

    /// <summary>The number of the oldest token that the member still accepts. Tokens are numbered from 1.</summary>
    private volatile int _oldestValidToken = 1;

    /// <summary>The time to live of the lease, in seconds.</summary>
    private int _seconds = 1;

    /// <summary>
    /// Completes when the fake member receives a lease keep-alive with the client's second auth token.
    /// </summary>
    private readonly TaskCompletionSource _renewedAnew = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task KeepAliveOnce_TokenRefused_IsSentAgainWithAnother()
    {
        await using var member = await StartAsync();
        using var client = Client(member);
        (await client.Lease.KeepAliveOnceAsync(Lease, Limits.Patient())).TTL.Should().Be(1);
        _oldestValidToken = 2;
        (await client.Lease.KeepAliveOnceAsync(Lease, Limits.Patient())).TTL.Should().Be(1);
        _tokens.Should().Be(2);
    }

    [Fact]
    public async Task KeepAlive_TokenRefusedInTheMiddle_GoesOnWithAnother_EachTime()
    {
        await using var member = await StartAsync();
        using var client = Client(member);
        var renewals = 0;
        await foreach (var renewal in client.Lease.KeepAliveAsync(Lease, Limits.Patient()))
        {
            renewal.TTL.Should().Be(1);
            if (++renewals == 3)
                break;
            _oldestValidToken++;
        }

        _tokens.Should().Be(3);
    }

    [Fact]
    public async Task Refused_WithANewTokenToo_IsTheAnswer()
    {
        await using var member = await StartAsync();
        using var client = Client(member);
        _oldestValidToken = int.MaxValue;
        var refused = (
            await Awaiting(() => client.Lease.KeepAliveOnceAsync(Lease, Limits.Patient()))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, _tokens).Should().Be((StatusCode.Unauthenticated, 2));
    }

    [Fact]
    public async Task Session_TokenRefused_LivesOn()
    {
        await using var member = await StartAsync();
        using var client = Client(member);
        // The lease is renewed after two seconds, which leaves a busy machine four seconds of slack.
        _seconds = 6;
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(_seconds), Limits.Patient());
        _oldestValidToken = 2;
        await Task.WhenAny(_renewedAnew.Task, session.Ended).WaitAsync(Limits.Patient());
        await session.DisposeAsync();
        (await session.Ended, _tokens).Should().Be((SessionEnd.Closed, 2));
    }

    private static KvClient Client(ScriptedMember member) =>
        new(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                User = "u",
                Password = "p",
            }
        );

    private Task<ScriptedMember> StartAsync() =>
        ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Authenticate, (_, _) =>
                    new AuthenticateResponse { Token = $"token-{Interlocked.Increment(ref _tokens)}" }
                )
                .Unary(ScriptedMember.Grant, (_, _) => new LeaseGrantResponse { ID = Lease, TTL = _seconds })
                .Unary(ScriptedMember.Revoke, (_, _) => new LeaseRevokeResponse())
                .Duplex(ScriptedMember.KeepAlive, async (requests, responses, call) =>
                {
                    var token = int.Parse(
                        call.RequestHeaders.GetValue("token")!["token-".Length..],
                        System.Globalization.CultureInfo.InvariantCulture
                    );
                    while (await requests.MoveNext(CancellationToken.None))
                    {
                        if (token < _oldestValidToken)
                            throw ScriptedMember.Refusal(
                                new GrpcStatus(StatusCode.Unauthenticated, "etcdserver: invalid auth token")
                            );
                        await responses.WriteAsync(new LeaseKeepAliveResponse { ID = Lease, TTL = _seconds });
                        if (token == 2)
                            _renewedAnew.TrySetResult();
                    }
                })
        );
}
