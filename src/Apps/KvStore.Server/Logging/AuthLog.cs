using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Logs the differences between two states of users and roles, with etcd's lines and fields. Never logs a password or
/// its hash.
/// </summary>
internal static class AuthLog
{
    public static void Write(ILogger logger, AuthTable before, AuthTable after)
    {
        foreach (var role in after.RoleNames)
            LogRole(logger, role, before, after);
        foreach (var name in after.UserNames)
            LogUser(logger, after.FindUser(name)!, before, after);
        foreach (var name in before.UserNames.Where(name => after.FindUser(name) is null))
            logger.Info("deleted a user", ("user-name", name), ("user-roles", before.FindUser(name)!.Roles));
        foreach (var role in before.RoleNames.Where(role => !after.HasRole(role)))
            logger.Info("deleted a role", ("role-name", role));
        if (after.IsEnabled != before.IsEnabled)
            logger.Info(after.IsEnabled ? "enabled authentication" : "disabled authentication");
    }

    private static void LogRole(ILogger logger, string role, AuthTable before, AuthTable after)
    {
        if (!before.HasRole(role))
            logger.Info("created a role", ("role-name", role));
        var had = before.PermissionsOf(role);
        var has = after.PermissionsOf(role);
        if (had == has)
            return;
        foreach (var granted in has.Except(had))
        {
            // etcd calls the role a user in this line.
            logger.Info(
                "granted/updated a permission to a user",
                ("user-name", role),
                ("permission-name", granted.PermType.ToString().ToUpperInvariant()),
                ("key", granted.Key.ToStringUtf8()),
                ("range-end", granted.RangeEnd.ToStringUtf8())
            );
        }

        var keptRanges = has.Select(static kept => (kept.Key, kept.RangeEnd));
        foreach (var revoked in had.ExceptBy(keptRanges, static old => (old.Key, old.RangeEnd)))
            logger.Info(
                "revoked a permission on range",
                ("role-name", role),
                ("key", revoked.Key.ToStringUtf8()),
                ("range-end", revoked.RangeEnd.ToStringUtf8())
            );
    }

    private static void LogUser(ILogger logger, AuthUser user, AuthTable before, AuthTable after)
    {
        var was = before.FindUser(user.Name);
        if (was == user)
            return;
        if (was is null)
            logger.Info("added a user", ("user-name", user.Name));
        else if (!was.PasswordHash.Span.SequenceEqual(user.PasswordHash.Span))
            logger.Info("changed a password of a user", ("user-name", user.Name), ("user-roles", user.Roles));
        var had = was?.Roles ?? [];
        foreach (var role in user.Roles.Except(had))
            logger.Info(
                "granted a role to a user",
                ("user-name", user.Name),
                ("user-roles", user.Roles),
                ("added-role-name", role)
            );
        // As in etcd, a deleted role gets one line, not one for each of its users.
        foreach (var role in had.Except(user.Roles).Where(role => after.HasRole(role) || !before.HasRole(role)))
            logger.Info(
                "revoked a role from a user",
                ("user-name", user.Name),
                ("old-user-roles", had),
                ("new-user-roles", user.Roles),
                ("revoked-role-name", role)
            );
    }
}
