namespace KvStore.Ctl;

/// <summary>
/// The commands for the backup archive (the server's --archive-url), which etcd lacks. Only `revert` needs a cluster.
/// </summary>
internal static class ArchiveCommands
{
    public const string Time = "a time with its zone, such as 2026-03-01T10:01:30Z, or 10m ago";

    public static Command Group { get; } =
        new("archive", "Restores, shows and undoes changes from a cluster's archive (KvStore only)")
        {
            Subcommands =
            {
                Offline(
                    "get",
                    "Gets a key or a prefix as it was at an archived moment",
                    "<url> <key>",
                    ArchiveGetCommand.RunAsync,
                    static () =>
                        [
                            Flag.Text("--at", "", $"The moment: {Time} (the latest if none given)"),
                            ValueDisplay.DecodeFlag(),
                            .. ValueDisplay.DetailFlags(),
                            Flag.Boolean("--prefix", "Get keys with matching prefix"),
                            Flag.Boolean(
                                "--print-value-only",
                                "Only write values when using the \"simple\" output format"
                            ),
                            Flag.Unsigned("--rev", "0", "The moment, as a revision"),
                        ]
                ),
                Offline(
                    "list",
                    "Lists the histories of an archive, and the moments that each can restore",
                    "<url>",
                    ArchiveListCommand.RunAsync,
                    static () => []
                ),
                Offline("log", "Shows who changed what and when", "<url>", ArchiveLogCommand.RunAsync, static () =>
                    [
                        ValueDisplay.DecodeFlag(),
                        .. ValueDisplay.DetailFlags(),
                        Flag.Text("--from", "", $"Begin at {Time}"),
                        Flag.Repeated("--prefix", "Only changes of keys with this prefix; can be repeated"),
                        Flag.Text("--to", "", $"End at {Time}"),
                    ]
                ),
                Offline(
                    "restore",
                    "Restores an archived moment to the data directory of a new cluster, or to a snapshot",
                    "<url>",
                    ArchiveRestoreCommand.RunAsync,
                    static () =>
                        [
                            Flag.Text(
                                "--bump-revision",
                                "",
                                "How much to increase the revision; 0: not at all (above all that clients can have seen if none given)"
                            ),
                            .. RestoreTarget.Flags,
                            Flag.Unsigned(
                                "--initial-memory-map-size",
                                "10737418240",
                                "Has no effect: KvStore uses RocksDB, not bbolt"
                            ),
                            Flag.Boolean(
                                "--mark-compacted",
                                "Not needed: an increased revision is always marked as compacted"
                            ),
                            Flag.Boolean(
                                "--skip-hash-check",
                                "Has no effect: the hashes of an archive are always checked"
                            ),
                            .. MomentFlags(),
                            Flag.Text(
                                "--to-snapshot",
                                "",
                                "Write a snapshot in etcd's format to this file, instead of a data directory"
                            ),
                        ]
                ),
                new CtlCommand(
                    "revert",
                    "Writes the keys of prefixes back to the running cluster, as they were at an archived moment",
                    "<url>"
                )
                {
                    Flags = static () =>
                        WithArchiveFlags([
                            ValueDisplay.DecodeFlag(),
                            .. ValueDisplay.DetailFlags(),
                            Flag.Boolean("--delete-newer", "Also delete the keys that did not exist at that moment"),
                            Flag.Boolean("--dry-run", "Only show what differs between then and now"),
                            Flag.Repeated("--exclude", "Leave the keys with this prefix as they are; can be repeated"),
                            Flag.Boolean(
                                "--force",
                                "With --delete-newer, go on although a prefix looks like a mistake"
                            ),
                            Flag.Boolean(
                                "--other-cluster",
                                "Write to the cluster even if the archive is that of another one"
                            ),
                            Flag.Repeated("--prefix", "Revert the keys with this prefix; can be repeated"),
                            .. MomentFlags(),
                            PlanLeases.CreateFlag(),
                            Flag.Boolean(
                                "--without-lease",
                                "Put keys whose lease is gone without a lease, instead of skipping them"
                            ),
                        ]),
                    Run = ArchiveRevertCommand.RunAsync,
                },
                Offline(
                    "verify",
                    "Reads all objects of an archive, and checks their hashes and that none is missing",
                    "<url>",
                    ArchiveVerifyCommand.RunAsync,
                    static () => []
                ),
            },
        };

    private static CtlCommand Offline(
        string name,
        string summary,
        string syntax,
        Func<Invocation, Task> run,
        Func<Option[]> flags
    ) =>
        new(name, summary, syntax)
        {
            Flags = () => WithArchiveFlags(flags()),
            HasTimeout = false,
            NeedsCluster = false,
            Run = run,
        };

    public static IEnumerable<Option> WithArchiveFlags(Option[] flags) =>
        flags
            .Append(Flag.Text("--archive-key-file", "", "File with the keys of an encrypted archive"))
            .Append(
                Flag.Text("--history", "", "ID of the history, if the archive has several; `archive list` shows them")
            )
            .OrderBy(static flag => flag.Name, StringComparer.Ordinal);

    private static Option[] MomentFlags() =>
        [
            Flag.Unsigned(
                "--to-index",
                "0",
                "The moment, as the index that `archive log` or another restore has shown"
            ),
            Flag.Unsigned("--to-revision", "0", "The last moment with this revision"),
            Flag.Text("--to-time", "", $"The moment: {Time}"),
        ];
}
