using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Manages users and roles, and turns authentication on and off.</summary>
public sealed class AuthCalls : IAuthCalls
{
    private const string Service = "/etcdserverpb.Auth/";
    private readonly CallSender _sender;

    internal AuthCalls(CallSender sender) => _sender = sender;

    /// <inheritdoc />
    public Task<AuthEnableResponse> EnableAsync(
        AuthEnableRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "AuthEnable", request, AuthEnableResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthDisableResponse> DisableAsync(
        AuthDisableRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "AuthDisable", request, AuthDisableResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthStatusResponse> StatusAsync(
        AuthStatusRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "AuthStatus", request, AuthStatusResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserAddResponse> UserAddAsync(
        AuthUserAddRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "UserAdd", request, AuthUserAddResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserGetResponse> UserGetAsync(
        AuthUserGetRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "UserGet", request, AuthUserGetResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserListResponse> UserListAsync(
        AuthUserListRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "UserList", request, AuthUserListResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserDeleteResponse> UserDeleteAsync(
        AuthUserDeleteRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "UserDelete", request, AuthUserDeleteResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserChangePasswordResponse> UserChangePasswordAsync(
        AuthUserChangePasswordRequest request,
        CancellationToken cancellationToken = default
    ) =>
        _sender.WriteAsync(
            Service + "UserChangePassword",
            request,
            AuthUserChangePasswordResponse.Parser,
            cancellationToken
        );

    /// <inheritdoc />
    public Task<AuthUserGrantRoleResponse> UserGrantRoleAsync(
        AuthUserGrantRoleRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "UserGrantRole", request, AuthUserGrantRoleResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthUserRevokeRoleResponse> UserRevokeRoleAsync(
        AuthUserRevokeRoleRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "UserRevokeRole", request, AuthUserRevokeRoleResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthRoleAddResponse> RoleAddAsync(
        AuthRoleAddRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "RoleAdd", request, AuthRoleAddResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthRoleGetResponse> RoleGetAsync(
        AuthRoleGetRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "RoleGet", request, AuthRoleGetResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthRoleListResponse> RoleListAsync(
        AuthRoleListRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "RoleList", request, AuthRoleListResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthRoleDeleteResponse> RoleDeleteAsync(
        AuthRoleDeleteRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "RoleDelete", request, AuthRoleDeleteResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<AuthRoleGrantPermissionResponse> RoleGrantPermissionAsync(
        AuthRoleGrantPermissionRequest request,
        CancellationToken cancellationToken = default
    ) =>
        _sender.WriteAsync(
            Service + "RoleGrantPermission",
            request,
            AuthRoleGrantPermissionResponse.Parser,
            cancellationToken
        );

    /// <inheritdoc />
    public Task<AuthRoleRevokePermissionResponse> RoleRevokePermissionAsync(
        AuthRoleRevokePermissionRequest request,
        CancellationToken cancellationToken = default
    ) =>
        _sender.WriteAsync(
            Service + "RoleRevokePermission",
            request,
            AuthRoleRevokePermissionResponse.Parser,
            cancellationToken
        );
}
