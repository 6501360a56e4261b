using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The calls of a user whose role has many permissions. Authentication stays on afterwards.</summary>
internal static class UserRows
{
    private const string User = "app";
    private const string Password = "secret";

    public static IEnumerable<CallRow> All =>
        [
            AsUser(CallRow.Repeated("log in", calls: 2, clients: 1, LogInAsync)),
            AsUser(ReadRows.Get),
            AsUser(WriteRows.Put),
        ];

    private static CallRow AsUser(CallRow row) => new($"user: {row.Name}", async turn =>
        {
            if (turn.Target.CallOptions == ClusterLoad.Options)
                await EnableAuthenticationAsync(turn);
            var headers = new Metadata();
            headers.Add("token", await LogInAsync(turn, turn.First));
            turn.Target.CallOptions = ClusterLoad.Options with { Headers = headers };
            return await row.PrepareAsync(turn);
        });

    private static async Task<string> LogInAsync(CallTurn turn, GrpcChannel channel)
    {
        var request = new AuthenticateRequest { Name = User, Password = Password };
        var answer = await channel.UnaryAsync(
            GrpcPaths.Authenticate,
            request,
            AuthenticateResponse.Parser,
            ClusterLoad.Options,
            turn.Limit
        );
        Expect.That(answer.Token != "", "a login has a token");
        return answer.Token;
    }

    private static async Task EnableAuthenticationAsync(CallTurn turn)
    {
        Task CallAsync(string method, IMessage request) =>
            turn.First.UnaryAsync(
                GrpcPaths.AuthService + method,
                request.ToByteArray(),
                ClusterLoad.Options,
                turn.Limit
            );

        foreach (var name in new[] { "root", User })
        {
            await CallAsync("UserAdd", new AuthUserAddRequest { Name = name, Password = Password });
            await CallAsync("RoleAdd", new AuthRoleAddRequest { Name = name });
            await CallAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = name });
        }

        var unused = Enumerable.Range(0, turn.Options.Keys / 100).Select(_ => turn.NewKeys(1));
        foreach (var keys in unused.Append(turn.Stored.Listed).Append(turn.Stored.Overwritten))
        {
            var permission = new Permission
            {
                PermType = Permission.Types.Type.Readwrite,
                Key = keys.Start(),
                RangeEnd = keys.End,
            };
            await CallAsync(
                "RoleGrantPermission",
                new AuthRoleGrantPermissionRequest { Name = User, Perm = permission }
            );
        }

        await CallAsync("AuthEnable", new AuthEnableRequest());
    }
}
