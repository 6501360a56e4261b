using System.Globalization;
using KvStore.Grpc;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Reads values as Go's flag package does, with its error texts.</summary>
internal static class FlagValue
{
    /// <summary>The error text of Go's flag package for most invalid values.</summary>
    public const string NoValue = "parse error";

    public static (string Value, string? Problem) Text(string text) => (text, null);

    public static (bool Value, string? Problem) Bool(string text) =>
        TryReadBool(text, out var value) ? (value, null) : (false, NoValue);

    public static (long Value, string? Problem) Int(string text) =>
        long.TryParse(InDigits(text), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value)
            ? (value, null)
            : (0, NoNumber(text.TrimStart('-', '+')));

    public static (ulong Value, string? Problem) Uint(string text) =>
        ulong.TryParse(InDigits(text), NumberStyles.None, CultureInfo.InvariantCulture, out var value)
            ? (value, null)
            : (0, NoNumber(text));

    /// <summary>
    /// Limits the time to the maximum of .NET's timers, because people write thousands of hours for "never".
    /// </summary>
    public static (TimeSpan Value, string? Problem) Duration(string text) =>
        GoDuration.TryParse(text, out var value)
            ? (value < LongTimes.TimerMax ? value : LongTimes.TimerMax, null)
            : (default, NoValue);

    public static (string[] Value, string? Problem) List(string text) =>
        (text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries), null);

    /// <summary>For a flag of bytes, turns a size such as 8GiB into digits. Any other value stays as it is.</summary>
    public static string InBytes(string flag, string text) =>
        flag.EndsWith("-bytes", StringComparison.Ordinal) && ByteSizes.WithUnit(text) is { } bytes
            ? bytes.ToString(CultureInfo.InvariantCulture)
            : text;

    public static bool TryReadBool(string text, out bool value)
    {
        value = text is "1" or "t" or "T" or "true" or "TRUE" or "True";
        return value || text is "0" or "f" or "F" or "false" or "FALSE" or "False";
    }

    /// <summary>
    /// Normalizes a number as the configuration file does: Go also reads 0x3e8 and 1_000, and templates write 1e+03.
    /// </summary>
    private static string InDigits(string text) =>
        YamlNumber.Read(text)?.ToString(CultureInfo.InvariantCulture) ?? text;

    /// <summary>Go's error text for an invalid number, which differs if the number is too large.</summary>
    private static string NoNumber(string digits) =>
        digits.Length > 0 && digits.All(char.IsAsciiDigit) ? "value out of range" : NoValue;
}
