using KvStore.Grpc.Server;
using KvStore.Grpc.Testing;
using KvStore.Platform;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class PasswordTests
{
    // Published vectors of bcrypt (the test suite of its authors' jBCrypt).
    [Theory]
    [InlineData("a", "$2a$06$m0CrhHm10qJ3lXRY.5zDGO3rS2KdeeWLuGmsfGlMfOxih58VYVfxe")]
    [InlineData("abc", "$2a$06$If6bvum7DFjUnE9p2uDeDu0YHzrHM6tf.iqN8.yx.jNN1ILEf7h0i")]
    public void KnownHash_MatchesItsPassword(string password, string hash)
    {
        BcryptPasswords.Instance.Matches(password, hash).Should().BeTrue();
        BcryptPasswords.Instance.Matches(password + "x", hash).Should().BeFalse();
    }

    /// <summary>
    /// The hashes come from libcrypt. bcrypt uses only a password's first 72 bytes; in the last row, that limit falls
    /// inside a UTF-8 character.
    /// </summary>
    [Theory]
    [InlineData("", "$2a$04$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq")]
    [InlineData("pässwörd ÿ", "$2a$04$abcdefghijklmnopqrstuuNi9xKXAqKIJH16w3lLUWwZa1tbiJ5eO")]
    [InlineData(
        "pppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppp",
        "$2a$04$abcdefghijklmnopqrstuuNt.0ah97gHY3F7JC1Z6EXmQc0bQBhIO"
    )]
    [InlineData(
        "ppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppp",
        "$2a$04$abcdefghijklmnopqrstuuNt.0ah97gHY3F7JC1Z6EXmQc0bQBhIO"
    )]
    [InlineData(
        "aüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüüü",
        "$2a$04$abcdefghijklmnopqrstuuPdVENdnS.GrOFlJ.a8AQgmpuC8jgMhe"
    )]
    public void HashOfOtherPrograms_MatchesItsPassword(string password, string hash)
    {
        BcryptPasswords.Instance.Matches(password, hash).Should().BeTrue();
        BcryptPasswords.Instance.Matches(password, "$2b" + hash[3..]).Should().BeTrue();
        BcryptPasswords.Instance.Matches("x" + password, hash).Should().BeFalse();
    }

    [Fact]
    public void Hash_IsOfEtcdsForm_AndUnlikeEveryOther()
    {
        var first = BcryptPasswords.Instance.Hash("secret", 4);
        var second = BcryptPasswords.Instance.Hash("secret", 4);
        first.Should().StartWith("$2a$04$");
        first.Length.Should().Be(60);
        second.Should().NotBe(first);
        (BcryptPasswords.Instance.Matches("secret", first) && BcryptPasswords.Instance.Matches("secret", second))
            .Should()
            .BeTrue();
    }

    [Theory]
    [InlineData("")]
    [InlineData("secret")]
    [InlineData("$1$abcdefgh$abcdefghijklmnopqrstu/")]
    [InlineData("$2a$04$")]
    [InlineData("$2a$04$********************************************************")]
    [InlineData("$2a$04$*****************************************************")]
    [InlineData("$2a$03$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq")]
    [InlineData("$2a$32$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq")]
    [InlineData("$2a$xx$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq")]
    public void WhatIsNoHash_MatchesNothing(string hash) =>
        BcryptPasswords.Instance.Matches("", hash).Should().BeFalse();

    // CVE-2020-15115: in etcd, the name of a user with an empty password is enough to log in.
    [Fact]
    public async Task EmptyPassword_IsAccepted_AndLetsNobodyIn()
    {
        await using var host = await AuthHost.StartAsync(
            ApiHost.SecurityWith(new SimpleTokens(TimeProvider.System, TimeSpan.FromMinutes(5)))
        );
        await host.CallAsync<AuthUserAddResponse>("root", "Auth/UserAdd", new AuthUserAddRequest { Name = "empty" });
        await host.CallAsync<AuthUserChangePasswordResponse>(
            "root",
            "Auth/UserChangePassword",
            new AuthUserChangePasswordRequest { Name = "plain" }
        );
        const string failed = "InvalidArgument: etcdserver: authentication failed, invalid user ID or password";
        (await host.RefusalAsync("nobody", "Auth/Authenticate", new AuthenticateRequest { Name = "empty" }))
            .Should()
            .Be(failed);
        (await host.RefusalAsync("nobody", "Auth/Authenticate", new AuthenticateRequest { Name = "plain" }))
            .Should()
            .Be(failed);
        (
            await host.RefusalAsync(
                "nobody",
                "Auth/Authenticate",
                new AuthenticateRequest { Name = "plain", Password = AuthHost.Password }
            )
        )
            .Should()
            .Be(failed);
    }

    /// <summary>etcd stores the hash of an empty password, and such users arrive here with its snapshots.</summary>
    [Fact]
    public async Task HashOfAnEmptyPassword_LetsNobodyIn()
    {
        var security = ApiHost.SecurityWith(new SimpleTokens(TimeProvider.System, TimeSpan.FromMinutes(5)));
        await using var host = await AuthHost.StartAsync(security);
        var hash = Convert.ToBase64String(
            System.Text.Encoding.ASCII.GetBytes(security.Passwords.Hash("", security.BcryptCost))
        );
        await host.CallAsync<AuthUserChangePasswordResponse>(
            "root",
            "Auth/UserChangePassword",
            new AuthUserChangePasswordRequest { Name = "plain", HashedPassword = hash }
        );
        (await host.RefusalAsync("nobody", "Auth/Authenticate", new AuthenticateRequest { Name = "plain" }))
            .Should()
            .Contain("authentication failed");
    }

    [Fact]
    public async Task ShortPassword_IsRefused_WhereAMinimumIsSet()
    {
        const string refusal = "InvalidArgument: etcdserver: password is too short";
        var security = ApiHost.SecurityWith(new SimpleTokens(TimeProvider.System, TimeSpan.FromMinutes(5))) with
        {
            PasswordBytesMin = 2,
        };
        await using var host = await AuthHost.StartAsync(security);
        (await host.RefusalAsync("root", "Auth/UserAdd", new AuthUserAddRequest { Name = "short", Password = "p" }))
            .Should()
            .Be(refusal);
        (
            await host.RefusalAsync(
                "root",
                "Auth/UserChangePassword",
                new AuthUserChangePasswordRequest { Name = "plain" }
            )
        )
            .Should()
            .Be(refusal);
        await host.CallAsync<AuthUserAddResponse>(
            "root",
            "Auth/UserAdd",
            new AuthUserAddRequest
            {
                Name = "none",
                Options = new UserAddOptions { NoPassword = true },
            }
        );
    }

    [Fact]
    public async Task Password_ThatBcryptCannotTakeWhole_IsRefused()
    {
        await using var host = await ApiHost.StartAsync();
        var request = new AuthUserAddRequest { Name = "a", Password = new string('p', 73) };
        (await host.RefusalAsync("Auth/UserAdd", request))
            .Should()
            .Be("Unknown: bcrypt: password length exceeds 72 bytes");
        request.Password = "before\0after";
        (await host.RefusalAsync("Auth/UserAdd", request))
            .Should()
            .Be("InvalidArgument: etcdserver: password has a zero byte");
    }

    // A failed login does not tell the caller whether the name or the password was wrong. The server's log has the
    // reason (etcd's audit finding TOB-009).
    [Fact]
    public async Task Refusal_IsToldTheOperatorWithItsReason()
    {
        var time = new FakeTimeProvider();
        var log = new RecordingLogger();
        // Time passes after each line, so that the throttle hides no refusal.
        log.Logged += (_, _) => time.Advance(LogThrottle.Interval);
        await using var host = await AuthHost.StartAsync(options: new ApiOptions { Time = time, Logger = log });
        await host.CallAsync<AuthUserAddResponse>(
            "root",
            "Auth/UserAdd",
            new AuthUserAddRequest
            {
                Name = "cert",
                Options = new UserAddOptions { NoPassword = true },
            }
        );
        const string failed = "InvalidArgument: etcdserver: authentication failed, invalid user ID or password";
        (
            await host.RefusalAsync(
                "nobody",
                "Auth/Authenticate",
                new AuthenticateRequest { Name = "plain", Password = "x" }
            )
        )
            .Should()
            .Be(failed);
        (
            await host.RefusalAsync(
                "nobody",
                "Auth/Authenticate",
                new AuthenticateRequest { Name = "who", Password = "x" }
            )
        )
            .Should()
            .Be(failed);
        (
            await host.RefusalAsync(
                "nobody",
                "Auth/Authenticate",
                new AuthenticateRequest { Name = "cert", Password = "x" }
            )
        )
            .Should()
            .Be("Unknown: auth: authentication failed, password was given for no password user");
        await host.RefusalAsync(
            "gone",
            "KV/Put",
            new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k/1") }
        );
        // A long name is truncated, because any client may try to log in, and log lines are queued in memory.
        (
            await host.RefusalAsync(
                "nobody",
                "Auth/Authenticate",
                new AuthenticateRequest { Name = new string('x', 10_000), Password = "x" }
            )
        )
            .Should()
            .Be(failed);
        log.With("invalid authentication was requested")
            .Select(static line => $"{line["user"]} {line["reason"]}")
            .Should()
            .Equal(
                "plain WrongPassword",
                "who UnknownUser",
                "cert UserWithoutPassword",
                " InvalidToken",
                new string('x', 128) + "… UnknownUser"
            );
    }

    /// <summary>Anybody can guess passwords, so failed logins must show in the log without flooding it.</summary>
    [Fact]
    public async Task RefusedLogIns_AreLoggedAtALimitedRate()
    {
        var time = new FakeTimeProvider();
        var log = new RecordingLogger();
        await using var host = await ApiHost.StartAsync(new ApiOptions { Time = time, Logger = log });
        var refusals = host.Services.Calls.Identity.Log;
        var request = new Microsoft.AspNetCore.Http.DefaultHttpContext();
        request.Connection.RemoteIpAddress = System.Net.IPAddress.Parse("::ffff:192.0.2.7");
        request.Connection.RemotePort = 40000;

        for (var i = 0; i < 1000; i++)
            refusals.Write(request, AuthRefusalReason.UnknownUser, "guest", certificate: "");
        refusals.Write(request, AuthRefusalReason.WrongPassword, "root", certificate: "shop");
        time.Advance(LogThrottle.Interval);
        refusals.Write(request, AuthRefusalReason.UnknownUser, "other", certificate: "");

        const string Start = "Warning: invalid authentication was requested remote-addr=192.0.2.7:40000";
        log.Lines.Select(static line => line.Text)
            .Should()
            .Equal(
                $"{Start} user=guest reason=UnknownUser refused=1",
                $"{Start} user=root common-name=shop reason=WrongPassword refused=1",
                $"{Start} user=other reason=UnknownUser refused=1001"
            );
    }

    [Fact]
    public async Task LogInsOfAFleet_WaitInLine_AndAllSucceed()
    {
        using var passwords = new HeldPasswords();
        var security = ApiHost.SecurityWith(new SimpleTokens(TimeProvider.System, TimeSpan.FromMinutes(5))) with
        {
            PasswordsAtOnceMax = 1,
            Passwords = passwords,
        };
        await using var host = await AuthHost.StartAsync(security);
        passwords.MayGoOn.Reset();
        var calls = Enumerable
            .Range(0, 400)
            .Select(_ =>
                host.OutcomeAsync(
                    "nobody",
                    GrpcPaths.Authenticate,
                    isStream: false,
                    new AuthenticateRequest { Name = "plain", Password = AuthHost.Password }
                )
            )
            .ToList();
        const string Waiting = "kvstore_queue_calls{queue=\"logins\"}";
        await Testing.Until.TrueAsync(() =>
            calls.Exists(static call => call.IsCompleted) || host.Api.Metric(Waiting) == calls.Count - 1
        );

        passwords.MayGoOn.Set();

        (await Task.WhenAll(calls)).Should().AllBe("OK");
    }

    /// <summary>Real bcrypt hashing, whose password checks block until <c>MayGoOn</c> is set.</summary>
    private sealed class HeldPasswords : IPasswordHashes, IDisposable
    {
        public ManualResetEventSlim MayGoOn { get; } = new(initialState: true);

        public string Hash(string password, int cost) => BcryptPasswords.Instance.Hash(password, cost);

        public bool Matches(string password, string hash)
        {
            MayGoOn.Wait();
            return BcryptPasswords.Instance.Matches(password, hash);
        }

        public void Dispose() => MayGoOn.Dispose();
    }
}
