using System.Globalization;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Keeps the file member/last-run, by which a start knows how the run before it ended. <see cref="RecordedRun"/> has
/// the format. The file is never a member's data: nothing depends on it, and it may be missing or damaged. Thread-safe.
/// </summary>
/// <remarks>
/// The disk may hang, so a start does not wait for the file, and an end waits only briefly.
/// </remarks>
internal sealed class RunRecord
{
    public const string FileName = "last-run";

    /// <summary>The record of the last run that failed or crashed. Orderly runs do not overwrite it.</summary>
    public const string CrashFileName = "last-crash";

    private const string BootIdPath = "/proc/sys/kernel/random/boot_id";

    /// <summary>A write to the page cache takes microseconds, but a busy machine may delay its thread.</summary>
    private static readonly TimeSpan _endTimeMax = TimeSpan.FromMilliseconds(400);

    private volatile Task<RunFile?>? _opening;
    private int _isEnded;
    private volatile bool _hasOpened;
    private volatile LastRun _last = new(RunEnd.Unknown, UnexpectedEnds: 0);

    /// <summary>One record serves the whole process, although a repair starts the server in it again.</summary>
    public static RunRecord OfProcess { get; } = new();

    /// <summary>
    /// Logs how the last run ended, and records that this run has begun. Returns at once. Later calls do nothing.
    /// </summary>
    public void Begin(string memberDirectory, bool syncs, ILogger logger)
    {
        if (_opening is not null)
            return;
        var opened = new TaskCompletionSource<RunFile?>();
        _opening = opened.Task;
        _ = BlockingWork.RunAsync(() => Open(memberDirectory, syncs, logger, opened));
    }

    /// <summary>Call this when the member has opened its data. A later error is no refusal of the start.</summary>
    public void NoteOpened() => _hasOpened = true;

    public void EndAsStopped() => End(static file => file.End(RecordedRun.Stopped));

    public void EndAsFailed(string error) => End(file => file.End(RecordedRun.FailedPrefix + error));

    /// <summary>A start that refuses the member's data leaves the earlier record in the directory.</summary>
    public void EndAsRefused(string reason)
    {
        if (_hasOpened)
            EndAsFailed(reason);
        else
            End(static file => file.Restore());
    }

    public void WriteTo(PrometheusText text)
    {
        var last = _last;
        text.Only(MetricTable.LastRunEnd, 1, PrometheusText.Label("how", NameOf(last.End)));
        text.Only(MetricTable.UnexpectedEndsTotal, last.UnexpectedEnds);
    }

    private void Open(string directory, bool syncs, ILogger logger, TaskCompletionSource<RunFile?> opened)
    {
        try
        {
            var record = new RunFile(Path.Combine(directory, FileName));
            var boot = File.Exists(BootIdPath) ? File.ReadAllText(BootIdPath).Trim() : "";
            var earlier = RecordedRun.Parse(record.EarlierText);
            var end = earlier?.EndSeenFrom(boot) ?? RunEnd.Unknown;
            var isUnexpected = end is not (RunEnd.Unknown or RunEnd.Stopped);
            _last = new LastRun(end, (earlier?.UnexpectedEndsBefore ?? 0) + (isUnexpected ? 1 : 0));
            if (earlier is not null)
                Log(earlier, end, logger);

            var now = TimeProvider
                .System.GetUtcNow()
                .ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
            record.Begin(new RecordedRun(HelpText.Release, now, boot, _last.UnexpectedEnds).Heading());
            opened.SetResult(record);
            if (end is RunEnd.Failed or RunEnd.Crashed)
                RunFile.Save(Path.Combine(directory, CrashFileName), $"{earlier!.Heading()}{earlier.LastWords}\n");
            // Without the sync, a cut of power could bring back the record of an earlier, orderly stop.
            if (syncs)
                record.Sync();
        }
        catch (StorageException held) when (held.Failure == StorageFailure.Locked)
        {
            // Another process runs in this directory, so this start will be refused.
        }
        catch (Exception failed)
        {
            logger.Warn(
                "cannot keep the record of how runs end",
                ("error", PinnedDirectories.WithNames(failed.Message))
            );
        }
        finally
        {
            opened.TrySetResult(null);
        }
    }

    private static void Log(RecordedRun run, RunEnd end, ILogger logger)
    {
        (string, object?)[] fields = [("how", NameOf(end)), ("started", run.Started), ("release", run.Release)];
        switch (end)
        {
            case RunEnd.Stopped:
                logger.Info("the last run ended with an orderly stop", fields);
                break;
            case RunEnd.Failed:
                logger.Warn("the last run ended after an error", [.. fields, ("report", run.LastWords)]);
                break;
            case RunEnd.Crashed:
                logger.Warn("the last run ended with a crash", [.. fields, ("report", run.LastWords)]);
                break;
            case RunEnd.Killed:
                logger.Warn(
                    "the last run ended without a word: it was killed, or could not write to its disk; "
                        + "look in dmesg for a lack of memory",
                    fields
                );
                break;
            case RunEnd.Rebooted:
                logger.Warn(
                    "the last run ended without a word, and the machine has restarted since, as after a cut of power",
                    fields
                );
                break;
        }
    }

    /// <summary>Only the first end counts. A later one is its consequence.</summary>
    private void End(Action<RunFile> write)
    {
        if (_opening is not { } opening || Interlocked.Exchange(ref _isEnded, 1) != 0)
            return;
        ProcessEnd.TryWithin(_endTimeMax, () =>
        {
            if (opening.GetAwaiter().GetResult() is { } record)
                write(record);
        });
    }

    private static string NameOf(RunEnd end) => end.ToString().ToLowerInvariant();

    private sealed record LastRun(RunEnd End, long UnexpectedEnds);
}
