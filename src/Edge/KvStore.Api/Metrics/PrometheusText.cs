using System.Globalization;
using System.Text;

namespace KvStore.Api;

/// <summary>Writes Prometheus' text format, one metric family after another. For one use by one thread.</summary>
public sealed class PrometheusText
{
    private readonly StringBuilder _text = new();
    private string _name = "";

    /// <summary>Begins a family. Its samples must follow.</summary>
    public PrometheusText Family(Metric metric)
    {
        _name = metric.Name;
        var kind = metric.Kind.ToString().ToLowerInvariant();
        _text.Append("# HELP ").Append(_name).Append(' ').Append(metric.Help).Append('\n');
        _text.Append("# TYPE ").Append(_name).Append(' ').Append(kind).Append('\n');
        return this;
    }

    /// <summary>Writes a sample of the family that was begun last.</summary>
    /// <param name="labels">
    /// The text between the braces, with values escaped by <see cref="Label"/>. Empty for no labels.
    /// </param>
    /// <param name="value">The current value.</param>
    /// <param name="suffix">What a histogram adds to the family's name.</param>
    public PrometheusText Sample(string labels, double value, string suffix = "")
    {
        _text.Append(_name).Append(suffix);
        if (labels.Length > 0)
            _text.Append('{').Append(labels).Append('}');
        // Most values are counts, and an integer gives the same text in a fraction of the time.
        if (double.IsInteger(value) && value is >= 0 and < 1e15)
            _text.Append(CultureInfo.InvariantCulture, $" {(long)value}\n");
        else
            _text.Append(CultureInfo.InvariantCulture, $" {value:R}\n");
        return this;
    }

    public PrometheusText Only(Metric metric, double value, string labels = "") => Family(metric).Sample(labels, value);

    public static string Label(string name, string value) =>
        $"{name}=\"{value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal)}\"";

    public override string ToString() => _text.ToString();
}
