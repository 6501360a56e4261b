using System.Globalization;
using System.Text;

namespace KvStore.Api;

/// <summary>
/// Writes Prometheus' text format, one metric family after another. Each must be in <see cref="MetricTable"/>. For one
/// use by one thread.
/// </summary>
public sealed class PrometheusText
{
    private readonly StringBuilder _text = new();

    /// <summary>Begins a family. Its samples must follow.</summary>
    public PrometheusText Family(string name)
    {
        var metric = MetricTable.Find(name);
        _text.Append("# HELP ").Append(name).Append(' ').Append(metric.Help).Append('\n');
        _text.Append("# TYPE ").Append(name).Append(' ').Append(metric.Kind.ToString().ToLowerInvariant()).Append('\n');
        return this;
    }

    /// <param name="name">Name of the sample: that of its family, perhaps with a suffix of its type.</param>
    /// <param name="labels">
    /// The text between the braces, with values escaped by <see cref="Label"/>. Empty for no labels.
    /// </param>
    /// <param name="value">The current value.</param>
    public PrometheusText Sample(string name, string labels, double value)
    {
        _text.Append(name);
        if (labels.Length > 0)
            _text.Append('{').Append(labels).Append('}');
        _text.Append(' ').Append(value.ToString("R", CultureInfo.InvariantCulture)).Append('\n');
        return this;
    }

    public PrometheusText Only(string name, double value, string labels = "") =>
        Family(name).Sample(name, labels, value);

    public static string Label(string name, string value) =>
        $"{name}=\"{value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal)}\"";

    public override string ToString() => _text.ToString();
}
