namespace KvStore.Ctl;

internal static class CommandTree
{
    /// <summary>
    /// The command tree of etcdutl if the program was called by that name, otherwise of kvctl and etcdctl.
    /// </summary>
    public static Command Root { get; } =
        ProgramName.Current == ProgramName.OfflineTool
            ? WithFlags(
                Offline(),
                DataDirectory.Timeout,
                GlobalFlags.All.Single(static flag => flag.Name == "--write-out")
            )
            : WithFlags(All(ProgramName.Current), [.. GlobalFlags.All]);

    /// <summary>All commands, in alphabetical order.</summary>
    private static Command All(string name) =>
        new(name, "A command line client for KvStore and etcd v3.")
        {
            Subcommands =
            {
                AlarmCommands.Group,
                ArchiveCommands.Group,
                AuthCommands.Group,
                BenchCommands.Group,
                CertCommands.Group,
                CheckCommands.Group,
                ClusterCommands.Group,
                CompactionCommand.Definition,
                CompletionCommands.Group,
                ConsoleCommand.Definition,
                DefragCommand.Definition,
                DelCommand.Definition,
                DoctorCommand.Definition,
                DowngradeCommands.Group,
                ElectCommand.Definition,
                EndpointCommands.Group,
                ExportCommand.Definition,
                GetCommand.Definition,
                HashKvCommand.Definition,
                HelpCommand.Definition,
                HistoryCommand.Definition,
                ImportCommand.Definition,
                LeaseCommands.Group,
                LimitCommands.Group,
                LockCommand.Definition,
                MakeMirrorCommand.Definition,
                MemberCommands.Group,
                MigrateCommand.Definition,
                MoveLeaderCommand.Definition,
                OptionsCommand.Definition,
                PutCommand.Definition,
                RoleCommands.Group,
                SnapshotCommands.Group,
                TakeoverCommands.Group,
                TopCommand.Definition,
                TxnCommand.Definition,
                UserCommands.Group,
                VersionCommand.Definition,
                WatchCommand.Definition,
            },
        };

    /// <summary>The commands of etcdutl, which need no server. kvctl has them too, under the same names.</summary>
    private static Command Offline()
    {
        // In etcdutl, --timeout is a global flag, so remove it from the commands.
        foreach (
            var command in new[]
            {
                OfflineDefragCommand.Definition,
                HashKvCommand.Definition,
                MigrateCommand.Definition,
            }
        )
        {
            command.Complete();
            command.Options.Remove(DataDirectory.Timeout);
        }

        SnapshotCommands.Group.Subcommands.Remove(
            SnapshotCommands.Group.Subcommands.Single(static child => child.Name == "save")
        );
        return new(ProgramName.OfflineTool, "An administrative command line tool for KvStore and etcd v3.")
        {
            Subcommands =
            {
                CompletionCommands.Group,
                OfflineDefragCommand.Definition,
                HashKvCommand.Definition,
                HelpCommand.Definition,
                MigrateCommand.Definition,
                SnapshotCommands.Group,
                VersionCommand.Definition,
            },
        };
    }

    private static Command WithFlags(Command root, params Option[] flags)
    {
        foreach (var flag in flags.Append(CommandLine.Help))
            root.Options.Add(flag);
        return root;
    }
}
