namespace KvStore.Ctl;

/// <summary>The variables that stand in for the URL and the key file of an archive. kvctl.env sets them.</summary>
internal static class ArchiveVariables
{
    public const string Url = "KVCTL_ARCHIVE_URL";

    public const string KeyFile = "KVCTL_ARCHIVE_KEY_FILE";

    /// <summary>
    /// The URL for a command that needs this many arguments after it: the first argument, else the variable's value.
    /// Null if there is none, or if the number of arguments is wrong.
    /// </summary>
    public static string? UrlOf(Invocation call, int furtherArguments)
    {
        if (call.Arguments.Count == furtherArguments + 1)
            return call.Arguments[0];
        // A URL without the key that must follow it is a mistake, and not itself the key.
        var hasUrl = call.Arguments.Exists(static word => word.Split("://") is ["file" or "s3", _, ..]);
        return call.Arguments.Count == furtherArguments && !hasUrl ? ValueOf(call, Url) : null;
    }

    /// <summary>
    /// The variable's key file for the archive at this URL, or null. It does not apply to another archive than that of
    /// the variable for the URL, because a key makes a command refuse an archive without encryption.
    /// </summary>
    public static string? KeyFileOf(Invocation call, string url)
    {
        static string Place(string url) => url.Split('?')[0].TrimEnd('/');

        var isOtherArchive = ValueOf(call, Url) is { } usual && Place(usual) != Place(url);
        return isOtherArchive ? null : ValueOf(call, KeyFile);
    }

    private static string? ValueOf(Invocation call, string name)
    {
        var value = Variables.Unquoted(call.Environment.Variables.GetValueOrDefault(name, ""));
        return value.Length > 0 ? value : null;
    }
}
