using System.Globalization;
using KvStore.Primitives;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

internal sealed record MaintenanceSettings
{
    /// <summary>Automatic compaction keeps revisions for this long. Zero: no compaction by time.</summary>
    public required TimeSpan RetainedTime { get; init; }

    /// <summary>Automatic compaction keeps this many revisions. Zero: no compaction by revisions.</summary>
    public required long RetainedRevisions { get; init; }

    /// <summary>True: a member does not start if its data differs from the other members'.</summary>
    public required bool ChecksAtStart { get; init; }

    /// <summary>How often the members' data is compared. Zero: never.</summary>
    public required TimeSpan CheckInterval { get; init; }

    /// <summary>
    /// How often to poll for a new compaction, after which the members' data is compared. Zero: never.
    /// </summary>
    public required TimeSpan CompactionCheckInterval { get; init; }

    /// <summary>True: start a one-member cluster from this member's data.</summary>
    public required bool ForcesNewCluster { get; init; }

    /// <summary>The minimum of .NET's timers.</summary>
    private static readonly TimeSpan _intervalMin = TimeSpan.FromMilliseconds(1);

    public static MaintenanceSettings Read(Settings settings)
    {
        var compactionCheck = settings.Get(CompactHashCheckTimeFlag);
        if (compactionCheck <= TimeSpan.Zero)
            throw new ConfigurationException(
                $"--compact-hash-check-time must be >0 (set to {settings.TextOf(CompactHashCheckTimeFlag)})"
            );
        var check = settings.Get(CorruptCheckTimeFlag);
        if (check < TimeSpan.Zero)
            throw settings.Invalid(CorruptCheckTimeFlag, "it is negative");
        var byRevision = settings.WordOrDefault(AutoCompactionModeFlag) switch
        {
            "periodic" => false,
            "revision" => true,
            var other => throw new ConfigurationException($"unknown auto-compaction-mode \"{other}\"")
            {
                Setting = "auto-compaction-mode",
            },
        };
        return new MaintenanceSettings
        {
            RetainedTime = byRevision ? TimeSpan.Zero : ReadTime(settings),
            RetainedRevisions = byRevision ? ReadRevisions(settings) : 0,
            ChecksAtStart = settings.Gates.IsEnabled("InitialCorruptCheck"),
            CheckInterval = check == TimeSpan.Zero ? check : Longer(check),
            CompactionCheckInterval = settings.Gates.IsEnabled("CompactHashCheck")
                ? Longer(compactionCheck)
                : TimeSpan.Zero,
            ForcesNewCluster = settings.Get(ForceNewClusterFlag),
        };
    }

    /// <summary>
    /// Reads a retention time; a plain number means hours. A negative or sub-second time other than 0 is refused
    /// (etcd's audit finding TOB-011).
    /// </summary>
    private static TimeSpan ReadTime(Settings settings)
    {
        // Keep the letter case: 1M may mean a month, and must not become a minute.
        var text = settings.Get(AutoCompactionRetentionFlag) is { Length: > 0 } given
            ? given
            : AutoCompactionRetentionFlag.Default;
        if (TryReadNumber(text, out _))
            text += "h";
        return GoDuration.TryParse(text, out var time) && (time == TimeSpan.Zero || time >= TimeSpan.FromSeconds(1))
            ? time
            : throw Refused(settings);
    }

    private static TimeSpan Longer(TimeSpan interval) => interval < _intervalMin ? _intervalMin : interval;

    /// <summary>Reads the number of revisions to keep. As in etcd, a duration counts as its nanoseconds.</summary>
    private static long ReadRevisions(Settings settings)
    {
        var text = settings.WordOrDefault(AutoCompactionRetentionFlag);
        if (TryReadNumber(text, out var revisions))
            return revisions;
        if (!GoDuration.TryParse(text, out var time) || time < TimeSpan.Zero)
            throw Refused(settings);
        revisions = Math.Min(time.Ticks, long.MaxValue / TimeSpan.NanosecondsPerTick) * TimeSpan.NanosecondsPerTick;
        if (revisions > 0)
        {
            settings.Warn(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"--auto-compaction-retention={text} keeps {revisions} revisions in revision mode; for a time, set --auto-compaction-mode=periodic"
                )
            );
        }

        return revisions;
    }

    private static bool TryReadNumber(string text, out long number) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number) && number >= 0;

    private static ConfigurationException Refused(Settings settings) =>
        new(
            $"error parsing CompactionRetention: \"{settings.Get(AutoCompactionRetentionFlag)}\" is not valid with --auto-compaction-mode={settings.Get(AutoCompactionModeFlag)}"
        )
        {
            Setting = "auto-compaction-retention",
        };
}
