using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Manages users and roles. Implemented by <see cref="AuthCalls"/>.</summary>
public interface IAuthCalls
{
    /// <summary>Turns authentication on. The user root must exist and have the role root.</summary>
    Task<AuthEnableResponse> EnableAsync(AuthEnableRequest request, CancellationToken cancellationToken = default);

    /// <summary>Turns authentication off.</summary>
    Task<AuthDisableResponse> DisableAsync(AuthDisableRequest request, CancellationToken cancellationToken = default);

    /// <summary>Returns whether authentication is on, and the revision of users and roles.</summary>
    Task<AuthStatusResponse> StatusAsync(AuthStatusRequest request, CancellationToken cancellationToken = default);

    /// <summary>Adds a user.</summary>
    Task<AuthUserAddResponse> UserAddAsync(AuthUserAddRequest request, CancellationToken cancellationToken = default);

    /// <summary>Returns the roles of a user.</summary>
    Task<AuthUserGetResponse> UserGetAsync(AuthUserGetRequest request, CancellationToken cancellationToken = default);

    /// <summary>Lists all users.</summary>
    Task<AuthUserListResponse> UserListAsync(
        AuthUserListRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Deletes a user.</summary>
    Task<AuthUserDeleteResponse> UserDeleteAsync(
        AuthUserDeleteRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Changes a user's password.</summary>
    Task<AuthUserChangePasswordResponse> UserChangePasswordAsync(
        AuthUserChangePasswordRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Grants a role to a user.</summary>
    Task<AuthUserGrantRoleResponse> UserGrantRoleAsync(
        AuthUserGrantRoleRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Revokes a role from a user.</summary>
    Task<AuthUserRevokeRoleResponse> UserRevokeRoleAsync(
        AuthUserRevokeRoleRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Adds a role without permissions.</summary>
    Task<AuthRoleAddResponse> RoleAddAsync(AuthRoleAddRequest request, CancellationToken cancellationToken = default);

    /// <summary>Returns the permissions of a role.</summary>
    Task<AuthRoleGetResponse> RoleGetAsync(AuthRoleGetRequest request, CancellationToken cancellationToken = default);

    /// <summary>Lists all roles.</summary>
    Task<AuthRoleListResponse> RoleListAsync(
        AuthRoleListRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Deletes a role and revokes it from all users.</summary>
    Task<AuthRoleDeleteResponse> RoleDeleteAsync(
        AuthRoleDeleteRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Grants a role the permission to read or write a range of keys.</summary>
    Task<AuthRoleGrantPermissionResponse> RoleGrantPermissionAsync(
        AuthRoleGrantPermissionRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Revokes a permission from a role.</summary>
    Task<AuthRoleRevokePermissionResponse> RoleRevokePermissionAsync(
        AuthRoleRevokePermissionRequest request,
        CancellationToken cancellationToken = default
    );
}
