using KvStore.Protocol.Settings;

namespace KvStore.Ctl;

/// <summary>The words for the effective quota and automatic compaction, which all tools share.</summary>
internal static class SettingText
{
    public static string QuotaOf(EffectiveSettings settings) =>
        settings.QuotaBytes < 0 ? "none" : Amounts.Bytes(settings.QuotaBytes);

    public static string AutoCompactionOf(EffectiveSettings settings) =>
        settings.AutoCompaction switch
        {
            { Revisions: > 0 and var revisions } => $"keeps {Rows.Number(revisions)} revisions",
            { Milliseconds: > 0 and var time } => $"keeps {GoNumbers.Duration(TimeSpan.FromMilliseconds(time))}",
            _ => "off",
        };

    public static string Of(EffectiveSettings settings) =>
        $"quota {QuotaOf(settings)}, auto-compaction {AutoCompactionOf(settings)}";
}
