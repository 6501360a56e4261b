using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

internal static class SnapshotCommands
{
    public static Command Group { get; } =
        new("snapshot", "Manages etcd node snapshots")
        {
            Subcommands =
            {
                new CtlCommand(
                    "bump",
                    "Prints a --bump-revision that raises the revision by the clock (KvStore only)",
                    "<filename>"
                )
                {
                    Flags = () =>
                        [
                            Flag.Unsigned(
                                "--above",
                                "0",
                                "The highest revision that clients saw; needed if a clock is or was wrong, or if it has 16 digits"
                            ),
                            Flag.Boolean(
                                "--skip-hash-check",
                                "Ignore snapshot integrity hash value (required if copied from data directory)"
                            ),
                        ],
                    HasTimeout = false,
                    NeedsCluster = false,
                    Run = SnapshotRestoreCommand.BumpAsync,
                },
                new CtlCommand(
                    "restore",
                    "Restores a snapshot of KvStore or etcd to the data directory of a new cluster",
                    "<filename> [--data-dir {output dir}]"
                )
                {
                    Flags = () =>
                        [
                            Flag.Unsigned(
                                "--bump-revision",
                                "0",
                                "How much to increase the latest revision after restore"
                            ),
                            .. RestoreTarget.Flags,
                            Flag.Unsigned(
                                "--initial-memory-map-size",
                                "10737418240",
                                "Has no effect: KvStore uses RocksDB, not bbolt"
                            ),
                            Flag.Boolean(
                                "--mark-compacted",
                                "Mark the latest revision after restore as the point of scheduled compaction (required if --bump-revision > 0, disallowed otherwise)"
                            ),
                            Flag.Boolean(
                                "--skip-hash-check",
                                "Ignore snapshot integrity hash value (required if copied from data directory)"
                            ),
                        ],
                    HasTimeout = false,
                    NeedsCluster = false,
                    Run = SnapshotRestoreCommand.RunAsync,
                },
                new CtlCommand("save", "Stores an etcd node backend snapshot to a given file", "<filename>")
                {
                    Flags = () => [Flag.Text("--format", "etcd", "Format of the file; etcd is the only one")],
                    // The time depends on the size of the data, so only an explicit timeout applies.
                    HasTimeout = false,
                    Run = SaveAsync,
                },
                new CtlCommand("status", "Gets backend snapshot status of a given file", "<filename>")
                {
                    Flags = () =>
                        [
                            Flag.Boolean(
                                "--verify",
                                "Fail if a restore would refuse the file: check its SHA-256 and all records (KvStore only)"
                            ),
                        ],
                    HasTimeout = false,
                    NeedsCluster = false,
                    Run = StatusAsync,
                },
            },
        };

    private static async Task SaveAsync(Invocation call)
    {
        if (call.Arguments.Count != 1)
            throw new CtlException(ExitCode.BadArguments, "snapshot save expects one argument");
        if (call.Line.GetRequiredValue<string>("--format") != "etcd")
            throw new CtlException(
                ExitCode.BadFeature,
                $"unsupported snapshot format {GoText.Quote(call.Line.GetRequiredValue<string>("--format"))}; use etcd"
            );
        if (call.Endpoints.Count != 1)
        {
            throw new CtlException(
                ExitCode.BadArguments,
                "snapshot must be requested to one selected node, not multiple ["
                    + string.Join(' ', call.Endpoints)
                    + "]"
            );
        }

        using var limit = call.Limited(
            call.Line.IsGiven("--command-timeout") ? GlobalFlags.CommandTimeout(call.Line) : Timeout.InfiniteTimeSpan
        );
        var target = GoText.ToFilePath(call.Arguments[0]);
        var version = "";
        try
        {
            version = await SnapshotDownload.SaveAsync(call.Client, target, call.Progress, limit.Token);
        }
        catch (Exception failed) when (failed is DirectoryNotFoundException or UnauthorizedAccessException)
        {
            var part = call.Arguments[0] + (OutputFiles.IsStream(target) ? "" : SnapshotDownload.Unfinished);
            throw new CtlException(
                ExitCode.Interrupted,
                $"could not open {part} ({OsErrorText.Of("open", part, failed)})"
            );
        }
        catch (IOException failed)
        {
            throw new CtlException(ExitCode.Interrupted, GoText.Of(failed.Message));
        }
        catch (Exception ended)
            when (limit.IsCancellationRequested
                && !call.Stopping.IsCancellationRequested
                && ended is OperationCanceledException or Grpc.GrpcException { Code: Grpc.StatusCode.Canceled }
            )
        {
            throw new CtlException(ExitCode.Interrupted, "context deadline exceeded");
        }

        // These lines would damage a snapshot that goes to standard output.
        var messages = OutputFiles.DescriptorOf(target) == OutputDescriptor.Output ? call.Errors : call.Output;
        messages.Write($"Snapshot saved at {call.Arguments[0]}\n");
        if (version.Length > 0)
            messages.Write($"Server version {GoText.Of(version)}\n");
    }

    private static Task StatusAsync(Invocation call)
    {
        if (call.Arguments.Count != 1)
            throw new CtlException(ExitCode.BadArguments, "snapshot status requires exactly one argument");
        call.Printer.Snapshot(SnapshotReading.WithProgress(call, "stat", source =>
            {
                if (call.Line.GetValue<bool>("--verify"))
                {
                    SnapshotReading.CheckSum(source, call.Arguments[0], remedy: "take another copy");
                    SnapshotRestore.Verify(source, bump: 0);
                }

                return SnapshotStatus.Of(source, CountOptions(call.Environment.SortSpace));
            }));
        return Task.CompletedTask;
    }

    /// <summary>
    /// Lets the counted keys take at most a quarter of the heap, which a container's limit may shrink.
    /// </summary>
    private static KeyCountOptions CountOptions(SortSpace space)
    {
        var options = new KeyCountOptions { CreateFile = () => new TemporaryFile(space) };
        var fitting = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4 / KeyCountOptions.KeyBytes;
        return fitting > 0 && fitting < options.KeysMax ? options with { KeysMax = (int)fitting } : options;
    }
}
