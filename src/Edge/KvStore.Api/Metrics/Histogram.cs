using System.Globalization;

namespace KvStore.Api;

/// <summary>
/// A Prometheus histogram, mostly of seconds, with etcd's buckets. Any thread can write to it without a lock.
/// </summary>
public sealed class Histogram
{
    private readonly Metric _metric;
    private readonly string _labels;
    private readonly double[] _bounds;
    private readonly long[] _counts;

    // The sum in ten-millionths (ticks, for seconds), because integers can be added without a lock.
    private long _sumTicks;

    /// <param name="metric">The metric family.</param>
    /// <param name="bounds">
    /// Upper bounds of the buckets, in the unit of the values. One more bucket counts the values above.
    /// </param>
    /// <param name="labels">
    /// Labels of all samples, in the form that <see cref="PrometheusText.Sample"/> accepts.
    /// </param>
    public Histogram(Metric metric, double[] bounds, string labels = "")
    {
        _metric = metric;
        _labels = labels;
        _bounds = bounds;
        _counts = new long[bounds.Length + 1];
    }

    public static double[] Exponential(double first, double factor, int count) =>
        [.. Enumerable.Range(0, count).Select(i => first * Math.Pow(factor, i))];

    public void Observe(TimeSpan value) => Observe(value.TotalSeconds);

    public void Observe(TimeSpan value, int count)
    {
        if (count > 0)
            Observe(value.TotalSeconds, count);
    }

    /// <summary>Adds a value in the unit of the bounds.</summary>
    public void Observe(double value, int count = 1)
    {
        var bucket = 0;
        while (bucket < _bounds.Length && value > _bounds[bucket])
            bucket++;
        Interlocked.Add(ref _counts[bucket], count);
        Interlocked.Add(ref _sumTicks, (long)(value * TimeSpan.TicksPerSecond * count));
    }

    public void WriteFamilyTo(PrometheusText text)
    {
        text.Family(_metric);
        WriteTo(text);
    }

    /// <summary>Writes the samples. The caller has already begun the family.</summary>
    public void WriteTo(PrometheusText text)
    {
        var prefix = _labels.Length > 0 ? _labels + "," : "";
        long cumulative = 0;
        for (var i = 0; i < _counts.Length; i++)
        {
            cumulative += Interlocked.Read(ref _counts[i]);
            var bound = i < _bounds.Length ? _bounds[i].ToString("R", CultureInfo.InvariantCulture) : "+Inf";
            text.Sample($"{prefix}le=\"{bound}\"", cumulative, "_bucket");
        }

        text.Sample(_labels, TimeSpan.FromTicks(Interlocked.Read(ref _sumTicks)).TotalSeconds, "_sum");
        text.Sample(_labels, cumulative, "_count");
    }
}
