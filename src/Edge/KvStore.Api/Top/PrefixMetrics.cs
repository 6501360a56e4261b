using System.Globalization;
using System.Text;
using KvStore.Mvcc;
using KvStore.Node;

namespace KvStore.Api;

/// <summary>The keys and bytes of the largest prefixes, read from the index at each scrape. Thread-safe.</summary>
public sealed class PrefixMetrics(IKvNode node, TopOptions options)
{
    /// <summary>Series per metric family: as many as a chart can show.</summary>
    private const int SeriesMax = 20;

    public void WriteTo(PrometheusText text)
    {
        var rows = options.MetricsDepth == 0 ? [] : Measure();
        Write(MetricTable.PrefixKeys, static size => size.Keys);
        Write(MetricTable.PrefixBytes, static size => size.Bytes);

        void Write(Metric family, Func<RangeSize, long> figure)
        {
            text.Family(family);
            foreach (var (name, size) in rows.OrderByDescending(row => figure(row.Size)).Take(SeriesMax))
                text.Sample(PrometheusText.Label("prefix", Escaped(name.Span)), figure(size));
        }
    }

    private List<(ReadOnlyMemory<byte> Name, RangeSize Size)> Measure()
    {
        using var view = node.OpenView();
        var stored = new StoredPrefixes(
            view,
            new PrefixRule([], Encoding.UTF8.GetBytes(options.MetricsDelimiter), options.MetricsDepth)
        );
        return [.. stored.Names(options.RowsMax, out _).Select(name => (name, stored.SizeOf(name.Span, out _)))];
    }

    /// <summary>Percent-encodes a prefix, because labels must be valid UTF-8 and distinct.</summary>
    private static string Escaped(ReadOnlySpan<byte> name)
    {
        var label = new StringBuilder();
        foreach (var each in name)
        {
            if ((char)each is >= ' ' and <= '~' and not '%')
                label.Append((char)each);
            else
                label.Append(CultureInfo.InvariantCulture, $"%{each:X2}");
        }
        return label.ToString();
    }
}
