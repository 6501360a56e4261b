namespace KvStore.Platform.Linux;

/// <summary>Who can access a directory after <see cref="OsFileSystem.PrepareDataDirectory"/>.</summary>
public enum DirectoryAccess
{
    /// <summary>Only its owner, as before.</summary>
    Private,

    /// <summary>Only its owner. Before, others could, too.</summary>
    Closed,

    /// <summary>
    /// Others, too, because its mode cannot be changed. Directories that are created in it are private.
    /// </summary>
    Open,
}

/// <summary>What the server and kvctl tell the operator.</summary>
public static class DirectoryWarnings
{
    /// <summary>For <see cref="DirectoryAccess.Closed"/>.</summary>
    public const string Closed = "other users could access the data directory; changed its permissions to 0700";

    /// <summary>For <see cref="DirectoryAccess.Open"/>.</summary>
    public const string Open =
        "other users can access the data directory, and this user cannot change its permissions; if others use this volume, choose a directory inside it";
}
