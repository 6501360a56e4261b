using System.Globalization;
using System.Reflection;

namespace KvStore.Architecture.Tests;

/// <summary>Reads the product's constants, and formats numbers for the reference pages.</summary>
internal static class Figures
{
    /// <summary>
    /// Reads a constant or a static field by reflection, so that it need not be public just for a page.
    /// </summary>
    /// <param name="path">Project, type and field, such as <c>Ctl.KeyWalk.BatchKeysMax</c>.</param>
    public static object Constant(string path)
    {
        var parts = path.Split('.');
        var project = string.Join('.', parts[..^2]);
        var type = Assembly.LoadFrom(Assemblies.PathOf(project)).GetType($"KvStore.{project}.{parts[^2]}");
        return type?.GetField(parts[^1], BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)
            ?.GetValue(null)
            ?? throw new InvalidOperationException(
                $"a page of the reference shows {path}, which does not exist any more"
            );
    }

    public static string Count(object number) => Number(number).ToString("#,0.#", CultureInfo.InvariantCulture);

    public static string Percent(object share) => $"{Count(100 * Number(share))} %";

    public static string Bytes(object number) =>
        Number(number) switch
        {
            >= 1 << 30 and var bytes => $"{Count(bytes / (1 << 30))} GiB",
            >= 1 << 20 and var bytes => $"{Count(bytes / (1 << 20))} MiB",
            >= 1 << 10 and var bytes => $"{Count(bytes / (1 << 10))} KiB",
            var bytes => $"{Count(bytes)} bytes",
        };

    /// <param name="time">A <see cref="TimeSpan"/>, or a number of seconds.</param>
    public static string Time(object time) =>
        (time as TimeSpan? ?? TimeSpan.FromSeconds(Number(time))) switch
        {
            { TotalDays: >= 2 } span => Units(span.TotalDays, "day"),
            { TotalHours: >= 1 } span => Units(span.TotalHours, "hour"),
            { TotalMinutes: >= 1 } span => Units(span.TotalMinutes, "minute"),
            { TotalSeconds: >= 1 } span => Units(span.TotalSeconds, "second"),
            var span => $"{Count(span.TotalMilliseconds)} ms",
        };

    private static string Units(double count, string unit) => $"{Count(count)} {unit}{(count == 1 ? "" : "s")}";

    private static double Number(object number) => Convert.ToDouble(number, CultureInfo.InvariantCulture);
}
