using KvStore.Client;
using KvStore.Grpc.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class TokenTests
{
    /// <summary>
    /// A token that another client fetched is accepted. A wrong or missing token is refused with the server's error
    /// text.
    /// </summary>
    [Fact]
    public async Task AuthJwtToken_IsWhatTheServerJudges()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        using var client = new KvClient(server.Endpoint);
        await client.Auth.UserAddAsync(
            new AuthUserAddRequest
            {
                Name = "root",
                Password = "secret",
                Options = new UserAddOptions(),
            }
        );
        await client.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" });
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await client.Auth.EnableAsync(new AuthEnableRequest());
        using var channel = new GrpcChannel(server.Endpoint);
        var request = new AuthenticateRequest { Name = "root", Password = "secret" };
        var token = (await channel.UnaryAsync(GrpcPaths.Authenticate, request, AuthenticateResponse.Parser)).Token;

        (await RunAsync(server, "--auth-jwt-token", token)).Should().Be((0, "OK\n", ""));
        (await RunAsync(server, "--auth-jwt-token", "wrong"))
            .Should()
            .Be((1, "", "Error: etcdserver: invalid auth token\n"));
        (await RunAsync(server)).Should().Be((1, "", "Error: etcdserver: user name is empty\n"));
    }

    private static async Task<(int Code, string Output, string Errors)> RunAsync(
        ServerProcess server,
        params string[] flags
    )
    {
        var run = new CtlRun();
        return (
            await run.RunAsync([.. CtlWords.At(server.Endpoint), .. flags, "put", "a", "b"]),
            run.Output,
            run.Errors
        );
    }
}
