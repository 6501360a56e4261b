using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Generates random log entries that change a few users and roles, and random callers. A caller may be a known user, an
/// unknown user, or have an outdated auth revision.
/// </summary>
internal sealed class AuthEntries(Prng prng)
{
    private static readonly string[] _users = ["root", "a", "b", "c"];
    private static readonly string[] _roles = ["root", "r", "s"];

    public Caller Caller() =>
        prng.Below(6) switch
        {
            0 => StateMachine.Caller.None,
            1 => new Caller(User(), new AuthRevision(prng.Below(20UL) + 1)),
            _ => new Caller(User(), new AuthRevision(ulong.MaxValue)),
        };

    public LogEntry Next(ulong index)
    {
        var (kind, request) = Change();
        var root = prng.Chance(3, 4) ? new Caller("root", new AuthRevision(1)) : Caller();
        return Machine.Entry(index, kind, request, index, caller: root);
    }

    private (CommandKind Kind, IMessage Request) Change() =>
        prng.Below(15) switch
        {
            0 or 1 => (
                CommandKind.UserAdd,
                new AuthUserAddRequest
                {
                    Name = User(),
                    HashedPassword = "aGFzaA==",
                    Options = prng.Chance(1, 4) ? new UserAddOptions { NoPassword = true } : null,
                }
            ),
            2 => (CommandKind.UserDelete, new AuthUserDeleteRequest { Name = User() }),
            3 => (
                CommandKind.UserChangePassword,
                new AuthUserChangePasswordRequest { Name = User(), HashedPassword = "b3RoZXI=" }
            ),
            4 or 5 or 6 => (CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = User(), Role = Role() }),
            7 => (CommandKind.UserRevokeRole, new AuthUserRevokeRoleRequest { Name = User(), Role = Role() }),
            8 => (CommandKind.RoleAdd, new AuthRoleAddRequest { Name = Role() }),
            9 => (CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = Role() }),
            10 or 11 => (
                CommandKind.RoleGrantPermission,
                new AuthRoleGrantPermissionRequest
                {
                    Name = Role(),
                    Perm = new Permission
                    {
                        PermType = (Permission.Types.Type)prng.Below(3),
                        Key = Key(),
                        RangeEnd = prng.Chance(1, 2) ? Key() : ByteString.Empty,
                    },
                }
            ),
            12 => (
                CommandKind.RoleRevokePermission,
                new AuthRoleRevokePermissionRequest { Role = Role(), Key = Key() }
            ),
            13 => (CommandKind.Authenticate, new TokenGrant { User = User(), TokenPrefix = "letters" }),
            _ => prng.Chance(2, 3)
                ? (CommandKind.AuthEnable, new AuthEnableRequest())
                : (CommandKind.AuthDisable, new AuthDisableRequest()),
        };

    private string User() => _users[prng.Below(_users.Length)];

    private string Role() => _roles[prng.Below(_roles.Length)];

    private ByteString Key() => Machine.Bytes(((char)('a' + prng.Below(6))).ToString());
}
