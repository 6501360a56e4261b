using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>Tests that etcd and KvStore accept each other's password hashes.</summary>
[Trait("Tier", "e2e")]
public sealed partial class AuthInteropTests
{
    private const string CheapHashes = "--bcrypt-cost=4";

    /// <summary>
    /// The hash comes from the data of a real etcd. The passwords cover non-ASCII letters and bcrypt's length limit.
    /// </summary>
    [Theory]
    [InlineData("simple")]
    [InlineData("pässwörd ✓ 漢字")]
    [InlineData("72 bytes: 0123456789012345678901234567890123456789012345678901234567890")]
    public async Task HashOfEtcd_LetsItsUserInHere(string password)
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"), CheapHashes);
        etcd.Start();
        await etcd.UntilReadyAsync();
        using (var theirs = new GrpcChannel("http://" + etcd.Endpoint))
            await AskAsync<AuthUserAddResponse>(
                theirs,
                "UserAdd",
                new AuthUserAddRequest { Name = "alice", Password = password }
            );
        await etcd.TerminateAsync();
        var database = Directory.GetFiles(folder.Combine("etcd"), "db", SearchOption.AllDirectories).Single();
        var hash = Hash().Match(Encoding.Latin1.GetString(await File.ReadAllBytesAsync(database))).Value;

        BcryptPasswords.Instance.Matches(password, hash).Should().BeTrue();
        (BcryptPasswords.Instance.Matches(password + "x", hash) && password.Length < 60).Should().BeFalse();
        using var server = ServerProcess.OneMember(Checkout.Server, folder.Combine("ours"), CheapHashes);
        await LogsInAsync(server, hash, password);
    }

    [Fact]
    public async Task HashFromKvStore_IsAcceptedByEtcd()
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"), CheapHashes);
        await LogsInAsync(etcd, BcryptPasswords.Instance.Hash("pässwörd ÿ", 4), "pässwörd ÿ");
    }

    private static async Task LogsInAsync(ServerProcess server, string hash, string password)
    {
        server.Start();
        await server.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + server.Endpoint);
        foreach (var user in new[] { "root", "alice" })
            await AskAsync<AuthUserAddResponse>(
                channel,
                "UserAdd",
                new AuthUserAddRequest { Name = user, Password = "first" }
            );
        await AskAsync<AuthUserGrantRoleResponse>(
            channel,
            "UserGrantRole",
            new AuthUserGrantRoleRequest { User = "root", Role = "root" }
        );
        var encoded = Convert.ToBase64String(Encoding.ASCII.GetBytes(hash));
        await AskAsync<AuthUserChangePasswordResponse>(
            channel,
            "UserChangePassword",
            new AuthUserChangePasswordRequest { Name = "alice", HashedPassword = encoded }
        );
        await AskAsync<AuthEnableResponse>(channel, "AuthEnable", new AuthEnableRequest());
        var token = await AskAsync<AuthenticateResponse>(
            channel,
            "Authenticate",
            new AuthenticateRequest { Name = "alice", Password = password }
        );
        token.Token.Should().NotBeEmpty();
        var refused = (
            await Awaiting(() =>
                    AskAsync<AuthenticateResponse>(
                        channel,
                        "Authenticate",
                        new AuthenticateRequest { Name = "alice", Password = "first" }
                    )
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        refused.Status.Message.Should().Be("etcdserver: authentication failed, invalid user ID or password");
    }

    private static async Task<TResponse> AskAsync<TResponse>(GrpcChannel channel, string method, IMessage request)
        where TResponse : IMessage<TResponse>, new()
    {
        var answer = await channel.UnaryAsync(
            GrpcPaths.AuthService + method,
            request.ToByteArray(),
            new CallOptions { Timeout = TimeSpan.FromSeconds(30) }
        );
        return new MessageParser<TResponse>(() => new TResponse()).ParseFrom(answer.Span);
    }

    [GeneratedRegex(@"\$2a\$04\$[./A-Za-z0-9]{53}")]
    private static partial Regex Hash();
}
