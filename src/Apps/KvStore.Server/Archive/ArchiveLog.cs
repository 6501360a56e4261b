using System.Diagnostics;
using KvStore.Archive;

namespace KvStore.Server;

/// <summary>Writes the archive's events to the member's log. Any thread.</summary>
internal sealed class ArchiveLog(ILogger logger)
{
    /// <summary>Throttles the log: an unreachable archive fails twice a second.</summary>
    private static readonly TimeSpan _failureInterval = TimeSpan.FromMinutes(1);

    private long _lastFailure;
    private long _lastInheritedWait;
    private volatile bool _isFailureLogged;
    private bool _isRefusalLogged;

    public void OnEvent(ArchiveEvent kind, string detail)
    {
        switch (kind)
        {
            case ArchiveEvent.BeganWriting:
                logger.Info("this member writes the archive", ("reason", detail));
                break;
            case ArchiveEvent.Failed
                when Volatile.Read(ref _lastFailure) is var last
                    && (last == 0 || Stopwatch.GetElapsedTime(last) >= _failureInterval):
                Volatile.Write(ref _lastFailure, Stopwatch.GetTimestamp());
                _isFailureLogged = true;
                logger.Warn("cannot write the archive", ("error", detail));
                break;
            case ArchiveEvent.Recovered when _isFailureLogged:
                _isFailureLogged = false;
                logger.Info("the archive works again");
                break;
            case ArchiveEvent.Gap:
                logger.Warn(
                    "the archive has a gap, whose moments cannot be restored; writing a new base",
                    ("gap", detail)
                );
                break;
            case ArchiveEvent.Branched:
                logger.Warn(
                    "a copy of this cluster has written to its archive; going on as a new history",
                    ("histories", detail)
                );
                break;
            case ArchiveEvent.InheritedWaiting
                when _lastInheritedWait == 0 || Stopwatch.GetElapsedTime(_lastInheritedWait) >= _failureInterval:
                _lastInheritedWait = Stopwatch.GetTimestamp();
                logger.Warn("cannot yet archive the changes from before a recovery or restore", ("error", detail));
                break;
            case ArchiveEvent.InheritedUploaded:
                logger.Info("the archive has the changes from before a recovery or restore", ("end", detail));
                break;
            case ArchiveEvent.InheritedDropped:
                logger.Warn("gave up archiving the changes from before a recovery or restore", ("reason", detail));
                break;
            case ArchiveEvent.BaseWritten:
                logger.Info("wrote a base to the archive", ("at", detail));
                break;
            case ArchiveEvent.Merged:
                logger.DebugEvent("merged objects of the archive", ("object", detail));
                break;
            case ArchiveEvent.Expired:
                logger.Info("removed an old base from the archive", ("at", detail));
                break;
            case ArchiveEvent.DeletionRefused when !Interlocked.Exchange(ref _isRefusalLogged, true):
                logger.Warn(
                    "the archive's store refuses to delete old objects, so it grows; trying again in each round",
                    ("error", detail)
                );
                break;
            case ArchiveEvent.FoundDamage:
                logger.Warn("cannot read an object of the archive; run `kvctl archive verify`", ("error", detail));
                break;
        }
    }
}
