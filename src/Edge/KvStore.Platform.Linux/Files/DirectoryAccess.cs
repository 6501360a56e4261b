namespace KvStore.Platform.Linux;

/// <summary>Who can access a directory after <see cref="OsFileSystem.PrepareDataDirectory"/>.</summary>
public enum DirectoryAccess
{
    /// <summary>Only the owner has access, and no other user had access before.</summary>
    Private,

    /// <summary>Only the owner has access now; before, other users had, too.</summary>
    Closed,

    /// <summary>
    /// Other users have access, because the mode cannot be changed. Directories that are created inside are private.
    /// </summary>
    Open,
}

public static class DirectoryWarnings
{
    public const string Closed = "other users could access the data directory; changed its permissions to 0700";

    public const string Open =
        "other users can access the data directory, and this user cannot change its permissions; if others use this volume, choose a directory inside it";
}
