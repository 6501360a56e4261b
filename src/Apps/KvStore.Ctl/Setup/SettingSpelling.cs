using System.Globalization;
using KvStore.Archive.Stores;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Settings;
using KvStore.StateMachine;

namespace KvStore.Ctl;

/// <summary>
/// Tells whether a value in an environment file means what a member reports. kvctl cannot ask a server for this,
/// because the administrator's machine may have none. SettingSpellingTests compares these rules with the server's.
/// </summary>
internal static class SettingSpelling
{
    public static bool Means(string written, SharedSetting reported)
    {
        var text = Variables.Unquoted(written);
        if (text == reported.Value)
            return true;
        var effect = reported.Effect;
        return reported.Variable switch
        {
            SettingsReport.ArchiveVariable => IsSameUrl(text, reported.Value),
            "ETCD_AUTH_TOKEN" => OptionsOf(text).SequenceEqual(OptionsOf(reported.Value)),
            "ETCD_JSON_CERT_USERS" => NamesOf(text).SetEquals(NamesOf(effect)),
            SettingsReport.QuotaVariable => QuotaOf(text) is { } quota && quota == NumberOf(effect),
            "ETCD_AUTO_COMPACTION_RETENTION" when IsTime(effect) => IsSameTime(WithUnit(text, "h"), effect),
            "ETCD_AUTH_TOKEN_TTL" => IsSameTime(NumberOf(text) == 0 ? "5m" : WithUnit(text, "s"), effect),
            "ETCD_HEARTBEAT_INTERVAL" or "ETCD_ELECTION_TIMEOUT" => IsSameTime(WithUnit(text, "ms"), effect),
            "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL" when IsSameTime(text, "0s") => IsSameTime("10m", effect),
            _ => MeansEffect(text, reported),
        };
    }

    /// <summary>Whether two members' settings have the same effect. Each member spells a URL as it was given.</summary>
    public static bool AreAlike(SharedSetting one, SharedSetting other) =>
        one.Effect == other.Effect
        || (one.Variable == SettingsReport.ArchiveVariable && IsSameUrl(one.Value, other.Value));

    /// <summary>The form of the effect shows a setting's kind, also for a setting of a later release.</summary>
    private static bool MeansEffect(string text, SharedSetting reported) =>
        reported.Effect switch
        {
            "true" or "false" => Flag.TryBoolean(text, out var isOn, out _) && isOn == (reported.Effect == "true"),
            "set" or "not set" => StepsOf(text).SequenceEqual(StepsOf(reported.Value)),
            var effect when NumberOf(effect) is { } number => NumberOf(text) == number,
            var effect when IsTime(effect) => IsSameTime(text, effect),
            var word => text.Equals(word, StringComparison.OrdinalIgnoreCase)
                || text.Equals(reported.Value, StringComparison.OrdinalIgnoreCase),
        };

    private static bool IsSameUrl(string one, string other) =>
        ArchiveUrl.TryParse(one) is { } url && ArchiveUrl.TryParse(other) is { } otherUrl && url.IsAlike(otherUrl);

    private static IEnumerable<string> OptionsOf(string text) => text.Split(',').Order(StringComparer.Ordinal);

    private static HashSet<string> NamesOf(string list) =>
        [.. list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)];

    /// <summary>The parts of a path, without "." and repeated slashes. The root is an empty part.</summary>
    private static IEnumerable<string> StepsOf(string path) =>
        path.Split('/').Where(static (step, at) => step != "." && (step.Length > 0 || at == 0));

    /// <summary>Zero means the default, and each negative number means no quota.</summary>
    private static decimal? QuotaOf(string text) =>
        NumberOf(text) switch
        {
            0 => Quota.DefaultBytes,
            < 0 => -1,
            var bytes => bytes,
        };

    private static decimal? NumberOf(string text) =>
        ByteSizes.WithUnit(text)
        ?? YamlNumber.Read(text)
        ?? (long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var n) ? n : null);

    private static string WithUnit(string text, string unit) =>
        !IsTime(text) && NumberOf(text) is { } number ? FormattableString.Invariant($"{number:0}{unit}") : text;

    private static bool IsTime(string text) => GoDuration.TryParse(text, out _);

    private static bool IsSameTime(string one, string other) =>
        GoDuration.TryParse(one.ToLowerInvariant(), out var time)
        && GoDuration.TryParse(other, out var otherTime)
        && time == otherTime;
}
