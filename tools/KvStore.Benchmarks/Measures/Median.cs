namespace KvStore.Benchmarks;

internal static class Median
{
    /// <summary>0 if there are no values.</summary>
    public static double Of(IEnumerable<double> values)
    {
        var sorted = values.Order().ToArray();
        return sorted.Length == 0 ? 0 : (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>The median as text, followed by the least and the greatest value if these differ.</summary>
    public static string WithRange(IReadOnlyList<double> values, Func<double, string> format)
    {
        var least = format(values.Min());
        var greatest = format(values.Max());
        return least == greatest ? least : $"{format(Of(values))} ({least} to {greatest})";
    }
}
