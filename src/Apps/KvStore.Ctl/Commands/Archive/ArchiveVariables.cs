using KvStore.Archive.Stores;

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
    public static (string Text, bool IsDefault)? UrlOf(Invocation call, int furtherArguments)
    {
        if (call.Arguments.Count == furtherArguments + 1)
            return (call.Arguments[0], IsDefault: false);
        // A URL without the key that must follow it is a mistake, and not itself the key.
        var hasUrl = call.Arguments.Exists(static word => word.Split("://") is ["file" or "s3", _, ..]);
        var takesVariable = call.Arguments.Count == furtherArguments && !hasUrl;
        return takesVariable && ValueOf(call, Url) is { } text ? (text, IsDefault: true) : null;
    }

    /// <summary>The variable's URL as Unicode, which may be invalid. Null if the variable is not set.</summary>
    public static string? DefaultUrl(Invocation call) => ValueOf(call, Url) is { } text ? GoText.ToShown(text) : null;

    /// <summary>
    /// The variable's key file for the archive at this URL, or null. It does not apply to another archive than that of
    /// the variable for the URL, because a key makes a command refuse an archive without encryption.
    /// </summary>
    public static string? KeyFileOf(Invocation call, ArchiveUrl url)
    {
        var isOtherArchive = DefaultUrl(call) is { } usual && ArchiveUrl.TryParse(usual)?.Place != url.Place;
        return isOtherArchive ? null : ValueOf(call, KeyFile);
    }

    private static string? ValueOf(Invocation call, string name)
    {
        var value = Variables.Unquoted(call.Environment.Variables.GetValueOrDefault(name, ""));
        return value.Length > 0 ? value : null;
    }
}
