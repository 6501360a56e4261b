using System.Diagnostics;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Ctl;

internal static class DefragCommand
{
    public static CtlCommand Definition { get; } =
        new("defrag", "Defragments the storage of the etcd members with given endpoints, or of a stopped member")
        {
            Flags = () => [MemberEndpoints.Cluster, .. OfflineDefragCommand.Flags],
            Formats = Formats.Ignored,
            Needs = Needs.Store,
            NeedsOnlyWith = () => DataDirectory.Flag,
            Run = RunAsync,
        };

    public static Task DefragmentAsync(Invocation call, KvClient member, string endpoint) =>
        new LongCall(member).RunAsync(call, $"defragmenting {endpoint}", static (sender, ending) =>
            sender.Maintenance.DefragmentAsync(ending)
        );

    private static async Task RunAsync(Invocation call)
    {
        if (call.IsGiven(DataDirectory.Flag))
        {
            await OfflineDefragCommand.RunAsync(call);
            return;
        }

        var failures = 0;
        foreach (var endpoint in await MemberEndpoints.OfAsync(call))
        {
            using var client = call.ClientOf(GoText.ToUnicode(endpoint));
            var started = Stopwatch.GetTimestamp();
            try
            {
                await DefragmentAsync(call, client, endpoint);
                call.Output.Write(
                    $"Finished defragmenting etcd member[{endpoint}]. took {GoNumbers.Duration(Stopwatch.GetElapsedTime(started))}\n"
                );
            }
            catch (GrpcException failed)
            {
                failures++;
                if (ErrorText.CauseOf(failed) is { } cause)
                    call.Errors.Write($"{cause}\n");
                var took = GoNumbers.Duration(Stopwatch.GetElapsedTime(started));
                call.Errors.Write(
                    $"Failed to defragment etcd member[{endpoint}]. took {took}. ({ErrorText.Of(failed)})\n"
                );
            }
        }

        if (failures > 0)
            throw CtlException.Failure("");
    }
}

/// <summary>`defrag --data-dir`: rewrites the store of a stopped member without overwritten and deleted data.</summary>
internal static class OfflineDefragCommand
{
    private const string DamageAdvice =
        "\nThe store is unchanged. If it is damaged and the member has no sound peer, "
        + "\"kvctl member recover\" saves the readable keys; its --dry-run lists the others.";

    public static CtlCommand Definition { get; } =
        new("defrag", "Defragments the storage of a stopped member", "--data-dir {dir}")
        {
            Flags = () => Flags,
            Formats = Formats.Ignored,
            Needs = Needs.Store,
            NeedsOnlyWith = () => DataDirectory.Flag,
            NeedsCluster = false,
            Run = RunAsync,
        };

    public static Flag[] Flags => [DataDirectory.Flag, DataDirectory.Timeout, DataDirectory.WalFlag];

    public static async Task RunAsync(Invocation call)
    {
        Required.Check(call, DataDirectory.Flag);
        var directory = call.Value(DataDirectory.Flag);
        var started = Stopwatch.GetTimestamp();
        var copied = 0L;
        try
        {
            var (before, after) = await DataDirectory.WithAsync(call, (files, stores, options) =>
                call.Progress.While(
                    () =>
                        StoppedMember.Rewrite(
                            files,
                            stores,
                            options,
                            call.Counting(bytes => Volatile.Write(ref copied, bytes)),
                            store => DefragSpace.Require(files.SpaceOf(options.StoreDirectory), store)
                        ),
                    () => $"{GoNumbers.Size((ulong)Volatile.Read(ref copied))} copied"
                )
            );
            call.Errors.Write(
                $"defragmented {directory}: {GoNumbers.Size((ulong)before.TotalBytes)} before, {GoNumbers.Size((ulong)after.TotalBytes)} after, "
                    + $"took {GoNumbers.Duration(Stopwatch.GetElapsedTime(started))}\n"
            );
        }
        catch (StorageException refused)
        {
            var wayOut = refused.Failure is StorageFailure.Corrupt or StorageFailure.Io ? DamageAdvice : "";
            throw CtlException.Failure(
                $"Failed to defragment etcd data[{directory}] ({GoText.Of(refused.Message)}){wayOut}"
            );
        }
    }
}
