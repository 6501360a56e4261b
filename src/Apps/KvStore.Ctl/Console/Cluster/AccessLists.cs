using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads users and roles for the console. Only root may list them, but every user may read its own entry and roles.
/// </summary>
internal sealed class AccessLists(KvClient client)
{
    /// <summary>Permissions shown per role. This keeps a page of roles at a few megabytes.</summary>
    private const int PermissionsMax = 100;

    /// <summary>
    /// The name from `--user`, or else from the certificate. Null if there is none, or if only the server can read it
    /// from a token.
    /// </summary>
    public string? OwnName { get; } =
        client.Options.Token is null ? client.Options.User ?? CommonName(client.Options.Tls?.CertificateFile) : null;

    public async Task<JsonObject> UsersAsync(ConsoleRequest request, CancellationToken cancellation)
    {
        var all = await UnlessDeniedAsync(client.Auth.UserListAsync(new AuthUserListRequest(), cancellation));
        var page = await PageJson.PageAsync(all?.Users ?? [OwnName!], request, async name =>
            new() { ["name"] = name, ["roles"] = PageJson.Texts(await RolesOfAsync(name, cancellation)) }
        );
        page["isRestricted"] = all is null;
        page["isEnabled"] = all is null ? true : await IsEnabledAsync(cancellation);
        return page;
    }

    public async Task<JsonObject> RolesAsync(ConsoleRequest request, CancellationToken cancellation)
    {
        var all = await UnlessDeniedAsync(client.Auth.RoleListAsync(new AuthRoleListRequest(), cancellation));
        return await PageJson.PageAsync(all?.Roles ?? await RolesOfAsync(OwnName!, cancellation), request, async name =>
        {
            var permissions = await PermissionsOfAsync(name, cancellation);
            return new()
            {
                ["name"] = name,
                ["total"] = permissions.Count,
                ["permissions"] = PageJson.List(permissions.Take(PermissionsMax), Describe),
            };
        });
    }

    /// <summary>The keys that the user's roles allow to read. Empty if the user's name is unknown.</summary>
    public async Task<List<ScanRange>> ReadableAsync(CancellationToken cancellation)
    {
        var permissions = new List<Permission>();
        foreach (var role in OwnName is null ? [] : await RolesOfAsync(OwnName, cancellation))
            permissions.AddRange(await PermissionsOfAsync(role, cancellation));
        return ScanRange.Union(
            from permission in permissions
            where permission.PermType != Permission.Types.Type.Write
            select ScanRange.Of(permission.Key, permission.RangeEnd)
        );
    }

    private static string? CommonName(string? file)
    {
        using var certificate = file is null ? null : X509Certificate2.CreateFromPem(GivenFiles.ReadAllText(file));
        return certificate?.GetNameInfo(X509NameType.SimpleName, forIssuer: false);
    }

    private async Task<T?> UnlessDeniedAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call;
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied && OwnName is not null)
        {
            return null;
        }
    }

    /// <summary>Whether authentication is on. Null for etcd 3.4, which lacks this call.</summary>
    private async Task<bool?> IsEnabledAsync(CancellationToken cancellation)
    {
        try
        {
            return (await client.Auth.StatusAsync(new AuthStatusRequest(), cancellation)).Enabled;
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.Unimplemented)
        {
            return null;
        }
    }

    private async Task<IReadOnlyList<string>> RolesOfAsync(string user, CancellationToken cancellation) =>
        (await client.Auth.UserGetAsync(new AuthUserGetRequest { Name = user }, cancellation)).Roles;

    private async Task<IReadOnlyList<Permission>> PermissionsOfAsync(string role, CancellationToken cancellation) =>
        (await client.Auth.RoleGetAsync(new AuthRoleGetRequest { Role = role }, cancellation)).Perm;

    private static JsonObject Describe(Permission permission) =>
        new()
        {
            ["access"] = permission.PermType switch
            {
                Permission.Types.Type.Read => "read",
                Permission.Types.Type.Write => "write",
                _ => "read and write",
            },
            ["shape"] = ShapeOf(permission),
            ["key"] = PageJson.Excerpt(permission.Key, PageJson.KeyExcerptBytes),
            ["end"] = PageJson.Excerpt(permission.RangeEnd, PageJson.KeyExcerptBytes),
        };

    private static string ShapeOf(Permission permission) =>
        permission.RangeEnd.Span switch
        {
            [] => "key",
            [0] => permission.Key.Span is [] or [0] ? "all" : "from",
            _ => permission.RangeEnd.Equals(KeyRanges.PrefixEnd(permission.Key.Span)) ? "prefix" : "range",
        };
}
