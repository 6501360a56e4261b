using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The metrics of limits by prefix. All have the same labels, so that a query can divide use by limit.
/// </summary>
internal sealed class LimitMetrics(IKvNode node, LimitAccounts accounts)
{
    public void WriteTo(PrometheusText text)
    {
        var figures = node.Limits.All.SelectMany(FiguresOf).Where(static figure => figure.Max > 0).ToList();
        text.Family(MetricTable.LimitMax);
        foreach (var figure in figures)
            text.Sample(figure.Labels, figure.Max);
        text.Family(MetricTable.LimitRefusedTotal);
        foreach (var figure in figures)
            text.Sample(figure.Labels, accounts.Refusals(figure.Limit, figure.Kind));
        text.Family(MetricTable.LimitUsed);
        using var view = node.OpenView();
        foreach (var figure in figures.Where(static figure => figure.Kind is LimitKind.Keys or LimitKind.Bytes))
        {
            var used = figure.Limit.Measure(view);
            text.Sample(figure.Labels, figure.Kind == LimitKind.Keys ? used.Keys : used.Bytes);
        }
    }

    private static Figure[] FiguresOf(PrefixLimit limit) =>
        [
            new(limit, LimitKind.Keys, "keys", limit.Keys),
            new(limit, LimitKind.Bytes, "bytes", limit.Bytes),
            new(limit, LimitKind.Rate, "writes_per_second", limit.WritesPerSecond),
            new(limit, LimitKind.ByteRate, "bytes_per_second", limit.BytesPerSecond),
        ];

    private sealed record Figure(PrefixLimit Limit, LimitKind Kind, string Name, long Max)
    {
        public string Labels => $"limit=\"{Name}\",{PrometheusText.Label("prefix", Limit.Name)}";
    }
}
