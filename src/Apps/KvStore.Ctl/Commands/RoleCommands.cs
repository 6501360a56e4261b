using System.Text;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class RoleCommands
{
    private static Flag<bool> PrefixFlag => Flag.Boolean("--prefix", "grant a prefix permission");
    private static Flag<bool> FromKeyFlag =>
        Flag.Boolean(
            "--from-key",
            "grant a permission of keys that are greater than or equal to the given key using byte compare"
        );

    public static CommandGroup Group { get; } =
        new("role", "Role related commands")
        {
            new CtlCommand("add", "Adds a new role", "<role name>") { Run = AddAsync },
            new CtlCommand("delete", "Deletes a role", "<role name>") { Completes = [Names.Roles], Run = DeleteAsync },
            new CtlCommand("get", "Gets detailed information of a role", "<role name>")
            {
                Effect = Effect.Reads,
                Completes = [Names.Roles],
                Run = GetAsync,
            },
            new CtlCommand(
                "grant-permission",
                "Grants a key to a role",
                "[options] <role name> <permission type> <key> [endkey]"
            )
            {
                Flags = () => [FromKeyFlag, PrefixFlag],
                Completes = [Names.Roles],
                Run = GrantAsync,
            },
            new CtlCommand("list", "Lists all roles") { Effect = Effect.Reads, Run = ListAsync },
            new CtlCommand("revoke-permission", "Revokes a key from a role", "<role name> <key> [endkey]")
            {
                Flags = () => [FromKeyFlag, PrefixFlag],
                Completes = [Names.Roles],
                Run = RevokeAsync,
            },
        };

    public static string Describe(string name, AuthRoleGetResponse role)
    {
        var text = new StringBuilder($"Role {name}\nKV Read:");
        foreach (
            var permission in role.Perm.Where(permission =>
                permission.PermType is Permission.Types.Type.Read or Permission.Types.Type.Readwrite
            )
        )
            text.Append("\n\t").Append(Range(permission));
        text.Append("\nKV Write:");
        foreach (
            var permission in role.Perm.Where(permission =>
                permission.PermType is Permission.Types.Type.Write or Permission.Types.Type.Readwrite
            )
        )
            text.Append("\n\t").Append(Range(permission));
        return text.ToString();
    }

    private static string Range(Permission permission)
    {
        var key = GoText.OfBytes(permission.Key);
        if (permission.RangeEnd.IsEmpty)
            return key;
        if (permission.RangeEnd.Equals(KeyRanges.FromKey))
            return $"[{key}, <open ended>";
        var end = GoText.OfBytes(permission.RangeEnd);
        return permission.RangeEnd.Equals(KeyRanges.PrefixEnd(permission.Key.Span))
            ? $"[{key}, {end}) (prefix {key})"
            : $"[{key}, {end})";
    }

    private static async Task AddAsync(Invocation call)
    {
        call.RequireArguments(1, "role add command requires role name as its argument");
        var request = new AuthRoleAddRequest { Name = Unicode(call, 0) };
        var answer = await call.Client.Auth.RoleAddAsync(request, call.Stopping);
        call.Printer.Confirm(answer, $"Role {call.Arguments[0]} created");
    }

    private static async Task DeleteAsync(Invocation call)
    {
        call.RequireArguments(1, "role delete command requires role name as its argument");
        var request = new AuthRoleDeleteRequest { Role = Unicode(call, 0) };
        var answer = await call.Client.Auth.RoleDeleteAsync(request, call.Stopping);
        call.Printer.Confirm(answer, $"Role {call.Arguments[0]} deleted");
    }

    private static async Task GetAsync(Invocation call)
    {
        call.RequireArguments(1, "role get command requires role name as its argument");
        var request = new AuthRoleGetRequest { Role = Unicode(call, 0) };
        var answer = await call.Client.Auth.RoleGetAsync(request, call.Stopping);
        call.Printer.Confirm(answer, Describe(call.Arguments[0], answer));
    }

    private static async Task ListAsync(Invocation call)
    {
        call.RequireArguments(0, "role list command requires no arguments");
        var answer = await call.Client.Auth.RoleListAsync(new AuthRoleListRequest(), call.Stopping);
        if (answer.Roles.Count > 0 || call.Printer is not SimplePrinter)
            call.Printer.Confirm(answer, GoText.Of(string.Join('\n', answer.Roles)));
    }

    private static async Task GrantAsync(Invocation call)
    {
        call.RequireArguments(
            3,
            4,
            "role grant command requires role name, permission type, and key [endkey] as its argument"
        );
        var type = call.Arguments[1].ToUpperInvariant() switch
        {
            "READ" => Permission.Types.Type.Read,
            "WRITE" => Permission.Types.Type.Write,
            "READWRITE" => Permission.Types.Type.Readwrite,
            _ => throw CtlException.BadArguments($"invalid permission type: {call.Arguments[1]}"),
        };
        var keys = Keys(call, 2);
        var request = new AuthRoleGrantPermissionRequest
        {
            Name = Unicode(call, 0),
            Perm = new Permission
            {
                PermType = type,
                Key = keys.Key,
                RangeEnd = keys.RangeEnd,
            },
        };
        var answer = await call.Client.Auth.RoleGrantPermissionAsync(request, call.Stopping);
        call.Printer.Confirm(answer, $"Role {call.Arguments[0]} updated");
    }

    private static async Task RevokeAsync(Invocation call)
    {
        call.RequireArguments(
            2,
            3,
            "role revoke-permission command requires role name and key [endkey] as its argument"
        );
        var keys = Keys(call, 1);
        var request = new AuthRoleRevokePermissionRequest
        {
            Role = Unicode(call, 0),
            Key = keys.Key,
            RangeEnd = keys.RangeEnd,
        };
        var answer = await call.Client.Auth.RoleRevokePermissionAsync(request, call.Stopping);
        // Print the key as the user typed it, not as it was sent: an empty key is sent as the lowest possible key.
        var key = call.Arguments[1];
        call.Printer.Confirm(
            answer,
            keys.RangeEnd.IsEmpty ? $"Permission of key {key} is revoked from role {call.Arguments[0]}"
                : keys.RangeEnd.Equals(KeyRanges.FromKey)
                    ? $"Permission of range [{key}, <open ended> is revoked from role {call.Arguments[0]}"
                : $"Permission of range [{key}, {GoText.OfBytes(keys.RangeEnd)}) is revoked from role {call.Arguments[0]}"
        );
    }

    private static KeyArguments Keys(Invocation call, int first)
    {
        var prefix = call.Value(PrefixFlag);
        var fromKey = call.Value(FromKeyFlag);
        var hasEnd = call.Arguments.Count > first + 1;
        if ((prefix || fromKey) && hasEnd)
            throw CtlException.BadArguments(
                $"unexpected endkey argument with --{(prefix ? "prefix" : "from-key")} flag"
            );
        if (prefix && fromKey)
            throw CtlException.BadArguments("--from-key and --prefix flags are mutually exclusive");
        var end = hasEnd ? GoText.ToBytes(call.Arguments[first + 1]) : ByteString.Empty;
        var keys = KeyArguments.Of(GoText.ToBytes(call.Arguments[first]), end, prefix, fromKey);
        return keys.Key.IsEmpty ? keys with { Key = KeyArguments.Lowest } : keys;
    }

    private static string Unicode(Invocation call, int argument) => GoText.ToUnicode(call.Arguments[argument]);
}
