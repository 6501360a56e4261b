using System.Text;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that all three members of a cluster over mutual TLS authenticate users alike, by certificate and by token.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class AuthClusterTests
{
    private const string Canary = "canary-7f3a91";
    private const string Denied = "PermissionDenied: etcdserver: permission denied";

    [Fact]
    public async Task Users_AreTheSameOnEveryMember_AndTheirPasswordsNowhere()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, "--log-level", "debug", "--bcrypt-cost", "4");
        var channels = cluster.Members.Select(member => cluster.Connect(member)).ToList();
        await PrepareAsync(channels[0]);

        // Without a token, the certificate's common name identifies the user.
        await PutAsync(channels[0], "k/1", token: null);
        (await RefusalAsync(channels[0], GrpcPaths.Put, Put("secret"), token: null)).Should().Be(Denied);

        for (var i = 0; i < 10; i++)
        {
            // A token from one member must be valid on the other members at once (etcd #20874).
            var token = await LogInAsync(channels[i % 3]);
            await PutAsync(channels[(i + 1) % 3], "secret", token);
            await PutAsync(channels[(i + 2) % 3], "secret", token);
        }

        foreach (var channel in channels)
        {
            // The leader checks forwarded calls with the identity of the original caller.
            (await KeepAliveAsync(channel, 7)).Should().Be(Denied);
            (await KeepAliveAsync(channel, 8)).Should().Be("OK");
            (
                await RefusalAsync(
                    channel,
                    GrpcPaths.LeaseTimeToLive,
                    new LeaseTimeToLiveRequest { ID = 7, Keys = true },
                    token: null
                )
            )
                .Should()
                .Be(Denied);
        }

        (
            await RefusalAsync(
                channels[0],
                GrpcPaths.Authenticate,
                new AuthenticateRequest { Name = "root", Password = Canary + "x" },
                token: null
            )
        )
            .Should()
            .Be("InvalidArgument: etcdserver: authentication failed, invalid user ID or password");
        await cluster.Members[2].KillAsync();
        cluster.Members[2].Start();
        await cluster.Members[2].UntilReadyAsync();
        // A restarted member loads its users and permissions before it serves (C12 in testing/failures.md).
        (await RefusalAsync(channels[2], GrpcPaths.Put, Put("secret"), token: null)).Should().Be(Denied);
        foreach (var channel in channels)
            channel.Dispose();
        await AssertSecretIsNotLeakedAsync(cluster, Canary);
    }

    private static async Task PrepareAsync(GrpcChannel channel)
    {
        const string auth = GrpcPaths.AuthService;
        await AskAsync(channel, auth + "UserAdd", new AuthUserAddRequest { Name = "root", Password = "first" });
        await AskAsync(
            channel,
            auth + "UserChangePassword",
            new AuthUserChangePasswordRequest { Name = "root", Password = Canary }
        );
        await AskAsync(
            channel,
            auth + "UserAdd",
            new AuthUserAddRequest
            {
                Name = "client",
                Options = new UserAddOptions { NoPassword = true },
            }
        );
        await AskAsync(channel, auth + "UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await AskAsync(channel, auth + "RoleAdd", new AuthRoleAddRequest { Name = "app" });
        var permission = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = ByteString.CopyFromUtf8("k/"),
            RangeEnd = ByteString.CopyFromUtf8("k0"),
        };
        await AskAsync(
            channel,
            auth + "RoleGrantPermission",
            new AuthRoleGrantPermissionRequest { Name = "app", Perm = permission }
        );
        await AskAsync(channel, auth + "UserGrantRole", new AuthUserGrantRoleRequest { User = "client", Role = "app" });
        foreach (var lease in new[] { 7, 8 })
            await AskAsync(channel, GrpcPaths.LeaseGrant, new LeaseGrantRequest { ID = lease, TTL = 600 });
        await AskAsync(
            channel,
            GrpcPaths.Put,
            new PutRequest { Key = ByteString.CopyFromUtf8("other secret"), Lease = 7 }
        );
        await AskAsync(channel, auth + "AuthEnable", new AuthEnableRequest());
    }

    /// <summary>
    /// Asserts that a password appears neither in a member's files nor in its output (CVE-2021-28235, and TOB-012 of
    /// etcd's security audit).
    /// </summary>
    private static async Task AssertSecretIsNotLeakedAsync(ProcessCluster cluster, string secret)
    {
        var searched = 0L;
        foreach (var member in cluster.Members)
        {
            await member.TerminateAsync();
            (member.Process.Output + member.Process.Errors).Should().NotContain(secret);
            foreach (var file in Directory.GetFiles(cluster.Folder(member.Name), "*", SearchOption.AllDirectories))
            {
                var bytes = await File.ReadAllBytesAsync(file);
                searched += bytes.Length;
                bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(secret)).Should().BeLessThan(0, file);
            }
        }

        searched.Should().BeGreaterThan(10_000, "there is something to search"); // C18 in testing/failures.md
    }

    private static async Task<string> LogInAsync(GrpcChannel channel) =>
        AuthenticateResponse
            .Parser.ParseFrom(
                (
                    await AskAsync(
                        channel,
                        GrpcPaths.Authenticate,
                        new AuthenticateRequest { Name = "root", Password = Canary }
                    )
                ).Span
            )
            .Token;

    private static PutRequest Put(string key) => new() { Key = ByteString.CopyFromUtf8(key) };

    private static async Task PutAsync(GrpcChannel channel, string key, string? token) =>
        await AskAsync(channel, GrpcPaths.Put, Put(key), token);

    private static async Task<string> KeepAliveAsync(GrpcChannel channel, long lease)
    {
        using var call = channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            GrpcPaths.LeaseKeepAlive,
            LeaseKeepAliveResponse.Parser,
            new CallOptions { Timeout = Timeouts.Longer }
        );
        try
        {
            await call.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
            return await call.MoveNextAsync() && call.Current.TTL > 0 ? "OK" : "no answer";
        }
        catch (GrpcException refused)
        {
            return refused.Status.ToString();
        }
    }

    private static async Task<string> RefusalAsync(GrpcChannel channel, string path, IMessage request, string? token) =>
        (
            await Awaiting(() => AskAsync(channel, path, request, token)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which.Status.ToString();

    private static Task<ReadOnlyMemory<byte>> AskAsync(
        GrpcChannel channel,
        string path,
        IMessage request,
        string? token = null
    )
    {
        var headers = token is null ? Metadata.Empty : new Metadata();
        if (token is not null)
            headers.Add("token", token);
        return channel.UnaryAsync(
            path,
            request.ToByteArray(),
            new CallOptions
            {
                Headers = headers,
                Timeout = Timeouts.Longer,
                Repeat = RepeatRule.IfUnavailable,
            }
        );
    }
}
