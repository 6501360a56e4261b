using Google.Protobuf;
using KvStore.Protocol;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using Type = KvStore.Protocol.Auth.Permission.Types.Type;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Tests changes of users and roles: which are refused, which raise the auth revision, and what survives a restart.
/// </summary>
public sealed class AuthApplierTests : IDisposable
{
    private readonly TokenLog _tokens = new();
    private readonly AuthMachine _state;

    public AuthApplierTests() => _state = new AuthMachine(new ApplierOptions { Tokens = _tokens });

    private AuthTable Table => _state.Machine.Applier.Auth;

    public void Dispose() => _state.Dispose();

    [Fact]
    public void Enable_WithoutRoot_IsRefused()
    {
        Refusal(CommandKind.AuthEnable, new AuthEnableRequest()).Should().Be(EtcdErrors.RootUserNotExist);
        Refusal(CommandKind.UserAdd, new AuthUserAddRequest { Name = "root" }).Should().BeNull();
        Refusal(CommandKind.AuthEnable, new AuthEnableRequest()).Should().Be(EtcdErrors.RootRoleNotExist);
        Refusal(CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = "root", Role = "root" })
            .Should()
            .BeNull();
        Refusal(CommandKind.AuthEnable, new AuthEnableRequest()).Should().BeNull();
        Table.IsEnabled.Should().BeTrue();
    }

    [Fact]
    public void Revision_CountsChangesAndSwitchingOff()
    {
        Table.Revision.Value.Should().Be(1UL);
        _state.AddUser("a", "r");
        Table.Revision.Value.Should().Be(4UL);
        Refusal(CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = "a", Role = "r" }).Should().BeNull();
        Table.Revision.Value.Should().Be(4UL);
        _state.Enable();
        Table.Revision.Value.Should().Be(6UL);
        Refusal(CommandKind.AuthEnable, new AuthEnableRequest()).Should().BeNull();
        Table.Revision.Value.Should().Be(6UL);
        Refusal(CommandKind.AuthDisable, new AuthDisableRequest()).Should().BeNull();
        Refusal(CommandKind.AuthDisable, new AuthDisableRequest()).Should().BeNull();
        Table.Revision.Value.Should().Be(7UL);
    }

    /// <summary>
    /// Each line has etcd's error for a request, or null for success. The order matters, because successful requests
    /// change the state.
    /// </summary>
    [Fact]
    public void Changes_ThatCannotBe_AreRefusedInEtcdsWords()
    {
        Expect(EtcdErrors.UserEmpty, CommandKind.UserAdd, new AuthUserAddRequest());
        Expect(null, CommandKind.UserAdd, new AuthUserAddRequest { Name = "a" });
        Expect(EtcdErrors.UserAlreadyExists, CommandKind.UserAdd, new AuthUserAddRequest { Name = "a" });
        Expect(
            EtcdErrors.PasswordForNoPasswordUser,
            CommandKind.UserAdd,
            new AuthUserAddRequest { Name = "b", HashedPassword = "no base64" }
        );
        Expect(EtcdErrors.UserNotFound, CommandKind.UserDelete, new AuthUserDeleteRequest { Name = "b" });
        Expect(
            EtcdErrors.UserNotFound,
            CommandKind.UserChangePassword,
            new AuthUserChangePasswordRequest { Name = "b" }
        );
        Expect(
            EtcdErrors.UserNotFound,
            CommandKind.UserGrantRole,
            new AuthUserGrantRoleRequest { User = "b", Role = "root" }
        );
        Expect(
            EtcdErrors.RoleNotFound,
            CommandKind.UserGrantRole,
            new AuthUserGrantRoleRequest { User = "a", Role = "r" }
        );
        Expect(EtcdErrors.RoleEmpty, CommandKind.RoleAdd, new AuthRoleAddRequest());
        Expect(null, CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "r" });
        Expect(EtcdErrors.RoleAlreadyExists, CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "r" });
        Expect(
            EtcdErrors.UserNotFound,
            CommandKind.UserRevokeRole,
            new AuthUserRevokeRoleRequest { Name = "b", Role = "r" }
        );
        Expect(
            EtcdErrors.RoleNotGranted,
            CommandKind.UserRevokeRole,
            new AuthUserRevokeRoleRequest { Name = "a", Role = "r" }
        );
        Expect(
            EtcdErrors.PermissionNotGiven,
            CommandKind.RoleGrantPermission,
            new AuthRoleGrantPermissionRequest { Name = "r" }
        );
        Expect(EtcdErrors.RoleNotFound, CommandKind.RoleGrantPermission, Granting("s", Type.Read, "k", ""));
        Expect(
            EtcdErrors.RoleNotFound,
            CommandKind.RoleRevokePermission,
            new AuthRoleRevokePermissionRequest { Role = "s" }
        );
        Expect(
            EtcdErrors.PermissionNotGranted,
            CommandKind.RoleRevokePermission,
            new AuthRoleRevokePermissionRequest { Role = "r" }
        );
        Expect(EtcdErrors.RoleNotFound, CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = "s" });
        Expect(EtcdErrors.AuthNotEnabled, CommandKind.Authenticate, new TokenGrant { User = "a", TokenPrefix = "p" });
    }

    [Theory] // etcd #15619: an empty range must not be mistaken for the whole key space.
    [InlineData("", "")]
    [InlineData("", "\0")]
    [InlineData("b", "a")]
    [InlineData("b", "b")]
    public void Grant_OfARangeWithoutKeys_IsRefused(string key, string end)
    {
        Expect(null, CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "r" });
        Expect(EtcdErrors.InvalidAuthManagement, CommandKind.RoleGrantPermission, Granting("r", Type.Read, key, end));
    }

    [Fact]
    public void Root_CannotBeTakenAway_WhileAuthenticationIsOn()
    {
        Expect(null, CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "root" });
        _state.Enable();
        Expect(EtcdErrors.InvalidAuthManagement, CommandKind.UserDelete, new AuthUserDeleteRequest { Name = "root" });
        Expect(
            EtcdErrors.InvalidAuthManagement,
            CommandKind.UserRevokeRole,
            new AuthUserRevokeRoleRequest { Name = "root", Role = "root" }
        );
        Expect(EtcdErrors.InvalidAuthManagement, CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = "root" });
        Expect(null, CommandKind.AuthDisable, new AuthDisableRequest());
        Expect(null, CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = "root" });
        Table.FindUser("root")!.Roles.Should().BeEmpty();
    }

    [Fact]
    public void Grant_OfTheSameRange_ReplacesItsKind()
    {
        _state.AddUser("a", "r");
        _state.Grant("r", Type.Readwrite, "k", "m");
        _state.Grant("r", Type.Read, "k", "l");
        _state.Grant("r", Type.Read, "k", "m");
        Table
            .PermissionsOf("r")
            .Select(one => $"{one.Key.ToStringUtf8()}-{one.RangeEnd.ToStringUtf8()} {one.PermType}")
            .Should()
            .Equal("k-m Read", "k-l Read");
        _state.Enable();
        _state
            .Refusal("a", CommandKind.Put, new PutRequest { Key = Machine.Bytes("k") })
            .Should()
            .Be(EtcdErrors.PermissionDenied);
    }

    [Fact]
    public void DeletedRole_IsTakenFromItsUsers()
    {
        _state.AddUser("a", "r");
        _state.Grant("r", Type.Readwrite, "k");
        _state.Enable();
        _state.Refusal("a", CommandKind.Put, new PutRequest { Key = Machine.Bytes("k") }).Should().BeNull();
        Expect(null, CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = "r" });
        Expect(null, CommandKind.RoleAdd, new AuthRoleAddRequest { Name = "r" });
        _state.Grant("r", Type.Readwrite, "k");
        _state
            .Refusal("a", CommandKind.Put, new PutRequest { Key = Machine.Bytes("k") })
            .Should()
            .Be(EtcdErrors.PermissionDenied);
    }

    [Fact]
    public void Tokens_AreAssignedAndRevokedByTheLog()
    {
        _state.AddUser("a", "r");
        _state.Enable();
        var assigned = _state.Machine.ApplyAs(
            Caller.None,
            CommandKind.Authenticate,
            new TokenGrant { User = "a", TokenPrefix = "letters" }
        );
        var index = _state.Machine.Applier.State.Index;
        AuthenticateResponse.Parser.ParseFrom(assigned.Body.Span).Token.Should().Be($"letters.{index}");
        Expect(
            null,
            CommandKind.UserChangePassword,
            new AuthUserChangePasswordRequest { Name = "a", HashedPassword = "b3RoZXI=" }
        );
        Expect(null, CommandKind.UserDelete, new AuthUserDeleteRequest { Name = "a" });
        Expect(EtcdErrors.AuthFailed, CommandKind.Authenticate, new TokenGrant { User = "a", TokenPrefix = "p" });
        Expect(null, CommandKind.AuthDisable, new AuthDisableRequest());
        _tokens.Calls.Should().Equal("all revoked", $"a letters.{index}", "a revoked", "a revoked", "all revoked");
    }

    /// <summary>
    /// C12: before it serves, a member loads the users, roles, auth revision and enabled flag from its own store or a
    /// snapshot.
    /// </summary>
    [Fact]
    public void Restart_LoadsEverything()
    {
        _state.AddUser("a", "r");
        _state.Grant("r", Type.Write, "k", "\0");
        Expect(
            null,
            CommandKind.UserAdd,
            new AuthUserAddRequest
            {
                Name = "c",
                Options = new UserAddOptions { NoPassword = true },
            }
        );
        _state.Enable();
        var revision = Table.Revision;
        _state.Machine.Restart();
        (Table.IsEnabled, Table.Revision).Should().Be((true, revision));
        Table.UserNames.Should().Equal("a", "c", "root");
        Table.RoleNames.Should().Equal("r");
        System.Text.Encoding.UTF8.GetString(Table.FindUser("a")!.PasswordHash.Span).Should().Be("hash");
        Table.FindUser("c")!.HasNoPassword.Should().BeTrue();
        _state.Refusal("a", CommandKind.Put, new PutRequest { Key = Machine.Bytes("z") }).Should().BeNull();
        _state
            .Refusal("a", CommandKind.Put, new PutRequest { Key = Machine.Bytes("a") })
            .Should()
            .Be(EtcdErrors.PermissionDenied);
    }

    [Fact]
    public void HashOfTheKeys_IsNotChangedByUsers()
    {
        _state.Machine.Put("k", "v");
        var before = Hash();
        _state.AddUser("a", "r");
        _state.Enable();
        Hash().Should().Be(before);
    }

    [Fact]
    public void Names_AreListedInTheOrderOfTheirBytes()
    {
        foreach (var name in new[] { "\uffee", "a", "\U0001f600", "é", "Z" })
            Expect(null, CommandKind.UserAdd, new AuthUserAddRequest { Name = name });
        Table.UserNames.Should().Equal("Z", "a", "é", "\uffee", "\U0001f600");
    }

    private uint Hash()
    {
        using var view = _state.Machine.Keys.OpenView();
        var hash = view.BeginHash(KvStore.Primitives.Revision.Zero);
        while (!hash.Next(100)) { }

        return hash.Value;
    }

    private static AuthRoleGrantPermissionRequest Granting(
        string role,
        Permission.Types.Type type,
        string key,
        string end
    ) =>
        new()
        {
            Name = role,
            Perm = new Permission
            {
                PermType = type,
                Key = Machine.Bytes(key),
                RangeEnd = Machine.Bytes(end),
            },
        };

    private EtcdError? Refusal(CommandKind kind, IMessage request) => _state.Refusal("root", kind, request);

    private void Expect(EtcdError? refusal, CommandKind kind, IMessage request) =>
        Refusal(kind, request).Should().Be(refusal);

    private sealed class TokenLog : ITokenAssignments
    {
        public List<string> Calls { get; } = [];

        public void Assign(string user, string token) => Calls.Add($"{user} {token}");

        public void RevokeUser(string user) => Calls.Add($"{user} revoked");

        public void RevokeAll() => Calls.Add("all revoked");
    }
}
