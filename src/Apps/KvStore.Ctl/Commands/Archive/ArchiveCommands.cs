namespace KvStore.Ctl;

/// <summary>
/// The commands for the backup archive (the server's --archive-url), which etcd lacks. Only `revert` needs a cluster.
/// </summary>
internal static class ArchiveCommands
{
    public const string Time = "a time with its zone, such as 2026-03-01T10:01:30Z, or 10m ago";

    public static CommandGroup Group { get; } =
        new("archive", "Restores, shows and undoes changes from a cluster's archive (KvStore only)")
        {
            ArchiveGetCommand.Definition,
            ArchiveListCommand.Definition,
            ArchiveLogCommand.Definition,
            ArchiveRestoreCommand.Definition,
            ArchiveRevertCommand.Definition,
            ArchiveVerifyCommand.Definition,
        };
}
