using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Generates logins and changes of a few users and roles, mixed with the requests of <see cref="RequestGenerator"/>,
/// each with a caller. It avoids requests whose answers differ by design. The comments cite those by their numbers in
/// docs/internals/testing/differential.md.
/// </summary>
internal sealed class AuthRequestGenerator(ulong seed)
{
    public const string Nobody = "";

    /// <summary>The name of a test caller that sends an invalid auth token, which no server has issued.</summary>
    public const string Stranger = "stranger";

    /// <summary>Names the caller that still uses a user's previous token.</summary>
    public static string Former(string user) => user + " as before";

    /// <summary>
    /// Whether roles decide the caller's access. They do not for root, an anonymous caller or an invalid token.
    /// </summary>
    public static bool HasRoles(string caller) => caller is not (Nobody or Stranger or "root");

    private const string Service = GrpcPaths.AuthService;
    private static readonly string[] _users = ["root", "u1", "u2", "u3"];
    private static readonly string[] _roles = ["r1", "r2", "r3"];

    // The key ranges on which roles get permissions. Each start key appears only once, because etcd may keep a
    // duplicate permission if a role has several ranges with the same start key (difference by design 11 in
    // compatibility.md).
    private static readonly (string Key, string End)[] _ranges =
    [
        ("k/", "k0"),
        ("k/1", ""),
        ("k/2", "k/5"),
        ("k/4", "k/8"),
        ("k/8", "k/9"),
        ("k/9", ""),
        ("a", "\0"),
        ("k/3", "\0"),
        ("b", "a"),
    ];

    private readonly Prng _random = new(seed);

    public RequestGenerator Keys { get; } = new(seed);

    /// <summary>The requests that create the users and enable authentication.</summary>
    public static IEnumerable<RandomRequest> Beginning()
    {
        foreach (var user in _users)
            yield return new(
                Service + "UserAdd",
                new AuthUserAddRequest { Name = user, Password = "p1" },
                AuthUserAddResponse.Parser
            );
        foreach (var role in _roles)
            yield return new(Service + "RoleAdd", new AuthRoleAddRequest { Name = role }, AuthRoleAddResponse.Parser);
        yield return new(
            Service + "UserGrantRole",
            new AuthUserGrantRoleRequest { User = "root", Role = "root" },
            AuthUserGrantRoleResponse.Parser
        );
        yield return new(Service + "AuthEnable", new AuthEnableRequest(), AuthEnableResponse.Parser);
        foreach (var user in _users)
            yield return LogIn(user, "p1");
    }

    /// <summary>
    /// The requests that recreate root, so that authentication can be enabled again after root was deleted.
    /// </summary>
    public static IEnumerable<RandomRequest> Restoring()
    {
        yield return new(
            Service + "UserAdd",
            new AuthUserAddRequest { Name = "root", Password = "p1" },
            AuthUserAddResponse.Parser
        );
        yield return new(
            Service + "UserGrantRole",
            new AuthUserGrantRoleRequest { User = "root", Role = "root" },
            AuthUserGrantRoleResponse.Parser
        );
    }

    public static RandomRequest LogIn(string user, string password) =>
        new(
            Service + "Authenticate",
            new AuthenticateRequest { Name = user, Password = password },
            AuthenticateResponse.Parser
        );

    public string Caller() =>
        _random.Below(20) switch
        {
            0 => Nobody,
            1 => Stranger,
            2 => Former(_users[_random.Below(_users.Length)]),
            < 6 => "root",
            _ => _users[_random.Between(1, _users.Length - 1)],
        };

    public RandomRequest Change() =>
        _random.Below(40) switch
        {
            0 => new(Service + "AuthEnable", new AuthEnableRequest(), AuthEnableResponse.Parser),
            1 => _random.Chance(1, 2)
                ? new(Service + "AuthDisable", new AuthDisableRequest(), AuthDisableResponse.Parser)
                : new(Service + "AuthEnable", new AuthEnableRequest(), AuthEnableResponse.Parser),
            2 or 3 => new(Service + "UserAdd", AddUser(), AuthUserAddResponse.Parser),
            4 => new(
                Service + "UserDelete",
                new AuthUserDeleteRequest { Name = User() },
                AuthUserDeleteResponse.Parser
            ),
            5 => new(
                Service + "UserChangePassword",
                new AuthUserChangePasswordRequest { Name = User(), Password = Password() },
                AuthUserChangePasswordResponse.Parser
            ),
            6 or 7 => new(Service + "UserGet", new AuthUserGetRequest { Name = User() }, AuthUserGetResponse.Parser),
            8 => new(Service + "UserList", new AuthUserListRequest(), AuthUserListResponse.Parser),
            9 => new(Service + "RoleList", new AuthRoleListRequest(), AuthRoleListResponse.Parser),
            // etcd 3.5 shows no permission for the root role, so RoleGet never asks for that role (difference by design
            // 12 in differential.md).
            10 or 11 => new(Service + "RoleGet", new AuthRoleGetRequest { Role = Role() }, AuthRoleGetResponse.Parser),
            12 => new(Service + "RoleAdd", new AuthRoleAddRequest { Name = Role() }, AuthRoleAddResponse.Parser),
            13 => new(
                Service + "RoleDelete",
                new AuthRoleDeleteRequest { Role = Role() },
                AuthRoleDeleteResponse.Parser
            ),
            < 19 => new(
                Service + "UserGrantRole",
                new AuthUserGrantRoleRequest { User = User(), Role = Role() },
                AuthUserGrantRoleResponse.Parser
            ),
            < 21 => new(
                Service + "UserRevokeRole",
                new AuthUserRevokeRoleRequest { Name = User(), Role = Role() },
                AuthUserRevokeRoleResponse.Parser
            ),
            < 28 => new(Service + "RoleGrantPermission", Grant(), AuthRoleGrantPermissionResponse.Parser),
            < 30 => new(Service + "RoleRevokePermission", Revoke(), AuthRoleRevokePermissionResponse.Parser),
            _ => LogIn(User(), Password()),
        };

    /// <summary>Root always gets a password. Otherwise no caller could log in to change users and roles.</summary>
    private AuthUserAddRequest AddUser()
    {
        var name = _random.Chance(1, 20) ? "" : User();
        var isWithoutPassword = _random.Chance(1, 5) && name != "root";
        return new()
        {
            Name = name,
            Password = Password(),
            Options = isWithoutPassword ? new UserAddOptions { NoPassword = true } : null,
        };
    }

    private AuthRoleGrantPermissionRequest Grant()
    {
        var (key, end) = _ranges[_random.Below(_ranges.Length)];
        return new AuthRoleGrantPermissionRequest
        {
            Name = Role(),
            Perm = new Permission
            {
                PermType = (Permission.Types.Type)_random.Below(3),
                Key = ByteString.CopyFromUtf8(key),
                RangeEnd = ByteString.CopyFromUtf8(end),
            },
        };
    }

    private AuthRoleRevokePermissionRequest Revoke()
    {
        var (key, end) = _ranges[_random.Below(_ranges.Length)];
        return new AuthRoleRevokePermissionRequest
        {
            Role = Role(),
            Key = ByteString.CopyFromUtf8(key),
            RangeEnd = ByteString.CopyFromUtf8(end),
        };
    }

    private string User() => _users[_random.Below(_users.Length)];

    private string Role() => _random.Chance(1, 30) ? "missing" : _roles[_random.Below(_roles.Length)];

    /// <summary>Usually returns the users' initial password.</summary>
    private string Password() => _random.Chance(5, 6) ? "p1" : "p2";
}
