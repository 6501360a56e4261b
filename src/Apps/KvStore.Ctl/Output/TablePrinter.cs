using Google.Protobuf;
using KvStore.EtcdFormat;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.Ctl;

internal sealed class TablePrinter(TextWriter output) : Printer(output)
{
    protected override string Format => "table";

    public override void MemberList(MemberListResponse answer)
    {
        if (answer.Members.Any(static member => member.IsReadReplica))
            Table(
                [.. Rows.MemberHeads, "is " + Rows.ReadReplica],
                answer.Members.Select(static member => (string[])[.. Rows.Of(member), Rows.Bool(member.IsReadReplica)])
            );
        else
            Table(Rows.MemberHeads, answer.Members.Select(Rows.Of));
    }

    public override void EndpointHealth(IReadOnlyList<EndpointHealth> endpoints, TextWriter errors) =>
        Table(Rows.HealthHeads, endpoints.Select(Rows.Of));

    public override void EndpointStatus(IReadOnlyList<EndpointStatus> endpoints)
    {
        string[] heads = endpoints is [{ Release: not null }, ..] ? [.. Rows.StatusHeads, "release"] : Rows.StatusHeads;
        var rows = endpoints.Select(endpoint => Rows.Of(endpoint)[..heads.Length]).ToList();
        void AddIfAny(string head, Func<StatusResponse, string> cell)
        {
            if (!endpoints.Any(endpoint => cell(endpoint.Status).Length > 0))
                return;
            heads = [.. heads, head];
            rows = [.. rows.Zip(endpoints, (row, endpoint) => (string[])[.. row, cell(endpoint.Status)])];
        }

        AddIfAny("archive", static status => status.Archive is { } archive ? Rows.Of(archive) : "");
        AddIfAny("catching up", Rows.CatchingUp);
        AddIfAny("zone", static status => GoText.Of(status.Placement?.Zone ?? ""));
        if (endpoints.Any(static endpoint => endpoint.Status.Placement is not null))
            AddIfAny("leader priority", static status =>
                Rows.Number(status.Placement?.LeaderPriority ?? Primitives.LeaderPriority.Default)
            );
        AddIfAny("is " + Rows.ReadReplica, static status => status.IsReadReplica ? Rows.Bool(true) : "");
        Table(heads, rows);
    }

    public override void EndpointHash(IReadOnlyList<EndpointHash> endpoints) =>
        Table(Rows.HashHeads, endpoints.Select(Rows.Of));

    public override void Limits(IMessage answer, IEnumerable<LimitUse> limits) =>
        Table(LimitRows.Heads, limits.Select(LimitRows.Of));

    public override void SnapshotHash(SnapshotHash hash) => Table(Rows.SnapshotHashHeads, [Rows.Of(hash)]);

    public override void Snapshot(SnapshotStatus status) => Table(Rows.SnapshotHeads, [Rows.Of(status)]);

    private void Table(string[] heads, IEnumerable<string[]> cells)
    {
        var rows = cells.ToList();
        // As in Go's tablewriter, underscores in column titles become spaces.
        var shown = heads.Select(head => head.ToUpperInvariant().Replace('_', ' ')).ToArray();
        var widths = shown
            .Select((head, column) => rows.Select(row => Width(row[column])).Append(head.Length).Max())
            .ToArray();
        Rule(widths, "┌", "┬", "┐");
        Row(shown, widths, Centered);
        Rule(widths, "├", "┼", "┤");
        foreach (var row in rows)
            Row(row, widths, (text, width) => new string(' ', width - Width(text)) + text);
        Rule(widths, "└", "┴", "┘");
    }

    private void Rule(int[] widths, string left, string cross, string right) =>
        Line(
            GoText.Of(
                left
                    + string.Join(cross, widths.Select(width => string.Concat(Enumerable.Repeat("─", width + 2))))
                    + right
            )
        );

    private void Row(string[] cells, int[] widths, Func<string, int, string> align)
    {
        var bar = GoText.Of("│");
        Line($"{bar} {string.Join($" {bar} ", cells.Select((cell, column) => align(cell, widths[column])))} {bar}");
    }

    private static string Centered(string text, int width)
    {
        var left = (width - text.Length) / 2;
        return new string(' ', left) + text + new string(' ', width - text.Length - left);
    }

    private static int Width(string text) => GoText.ToShown(text).EnumerateRunes().Count();
}
