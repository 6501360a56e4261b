using System.Globalization;

namespace KvStore.Archive;

/// <summary>
/// The IDs of bases. In hexadecimal, an ID shows a serial number in eight decimal digits, and then eight random digits.
/// So the parts of deleted bases sort before the parts of all others, where a listing can skip them. In the archives
/// of releases up to 0.2.1215, the whole ID is random.
/// </summary>
internal static class BaseIds
{
    public const int SerialDigits = 8;

    /// <summary>
    /// Lasts nine years at a base every five minutes, and later bases share it. It is low, so that few random IDs seem
    /// to have a serial number.
    /// </summary>
    private const long SerialMax = 999_999;

    /// <summary>Zero for an ID without a serial number.</summary>
    public static long SerialOf(ulong id) =>
        long.TryParse($"{id >> 32:x8}", NumberStyles.None, CultureInfo.InvariantCulture, out var serial)
        && serial <= SerialMax
            ? serial
            : 0;

    public static ulong Next(List<ListedBase> bases, ulong random)
    {
        var last = 0L;
        foreach (var listed in bases)
            last = Math.Max(last, SerialOf(listed.Id));
        var digits = Math.Min(last + 1, SerialMax).ToString(CultureInfo.InvariantCulture);
        return (ulong.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture) << 32)
            | (random >> 32);
    }
}
