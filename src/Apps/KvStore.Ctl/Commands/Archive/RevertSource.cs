using KvStore.Archive;

namespace KvStore.Ctl;

/// <summary>
/// Finds the archived moment for a revert, and checks that it belongs to the running cluster's history. Blocks on I/O.
/// </summary>
internal static class RevertSource
{
    /// <summary>
    /// How many times to list the archive again while it lags behind the cluster; this takes three seconds in all. A
    /// healthy archive receives each change within one second, with the default --archive-interval.
    /// </summary>
    private const int Listings = 6;
    private static readonly TimeSpan _listingInterval = TimeSpan.FromMilliseconds(500);

    public static ArchiveReplay Find(Invocation call, OpenedArchive archive)
    {
        var status = call.Client.Maintenance.StatusAsync(call.Stopping).GetAwaiter().GetResult();
        var mayBeOther = call.Value(ArchiveRevertCommand.OtherClusterFlag);
        var own = status.Archive is { History: [_, ..] history } && !mayBeOther ? history : null;
        // The variable may be left over from the kvctl.env of another cluster.
        if (own is null && !mayBeOther && call.Arguments.Count == 0)
        {
            throw new ArchiveException(
                $"the member reports no archive, so {ArchiveVariables.Url} may name that of another cluster; "
                    + $"check the endpoints, or give {archive.Url} as an argument"
            );
        }

        archive.DefaultHistory = () => own;
        var moment = archive.Moment();
        var replay = archive.ReplaySilently(moment);
        if (own is not null && !Continues(archive, own))
        {
            throw new ArchiveException(
                $"the cluster has history {own}, which does not continue history {ArchiveNames.Folder(archive.Reader.History)} "
                    + "in this archive; check the URL and the endpoints, or add --other-cluster, also if the cluster has left that history to a copy"
            );
        }

        for (
            var i = 0;
            i < Listings && replay.IsAfterEnd && replay.SpanEnd.Revision.Value < status.Header.Revision;
            i++
        )
        {
            call.Stopping.WaitHandle.WaitOne(_listingInterval);
            archive.CloseReaders();
            replay = ArchiveReplay.To(archive.Reader, moment);
        }

        return archive.Replay(moment);
    }

    private static bool Continues(OpenedArchive archive, string own)
    {
        var history = archive.Histories.Find(known => ArchiveNames.Folder(known) == own);
        return archive.AncestryOf(history).Contains(archive.Reader.History);
    }
}
