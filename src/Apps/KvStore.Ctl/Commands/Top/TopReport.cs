using Google.Protobuf;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>The answers of all members, summed, sorted and cut to the rows that the query asks for.</summary>
internal sealed class TopReport
{
    private readonly List<TopResponse> _answers;
    private readonly Dictionary<ByteString, TopLine> _prefixes;
    private readonly TimeSpan _measured;

    /// <summary>
    /// Combines the members' answers; at least one member must have answered. Growth is measured against the report
    /// `previous`, if that has the same prefix, delimiter and depth.
    /// </summary>
    public TopReport(TopQuery query, DateTimeOffset time, IReadOnlyList<TopMember> members, TopReport? previous)
    {
        Query = query;
        Time = time;
        Members = members;
        var answered = members
            .Where(static member => member.Answer is not null)
            .OrderByDescending(static member => member.Answer!.Header.Revision)
            .ToList();
        _answers = answered.ConvertAll(static member => member.Answer!);
        _measured = answered[0].Answered;
        _prefixes = Sum(static answer => answer.Prefixes);
        Total = Sum(static answer => [answer.Total]).Values.Single();
        if (
            previous is { Query: var old }
            && (old.Prefix, old.Delimiter, old.Depth) == (query.Prefix, query.Delimiter, query.Depth)
            && previous._measured < _measured
        )
            MeasureGrowth(previous);
        Prefixes = Sorted(_prefixes);
        Users = Sorted(Sum(static answer => answer.Users));
        Clients = Sorted(Sum(static answer => answer.Clients));
        var waiting =
            from member in answered
            from row in member.Answer!.Waiting
            orderby row.Calls descending
            select new TopWaiting(member.Name, row);
        Waiting = [.. waiting.Take(RowsMax)];
        // Each member reports its ten slowest calls, so only the overall top ten are certain.
        Slowest =
        [
            .. answered
                .SelectMany(static member => member.Answer!.Slowest.Select(call => new TopCall(member.Name, call)))
                .OrderByDescending(static call => call.Micros)
                .Take(Math.Min(10, RowsMax)),
        ];
    }

    public TopQuery Query { get; }

    public DateTimeOffset Time { get; }

    public IReadOnlyList<TopMember> Members { get; }

    public long Revision => _answers[0].Header.Revision;

    public bool IsTruncated => _answers.Exists(static answer => answer.Truncated);

    public TopLine Total { get; }

    /// <summary>
    /// Whether one row has most keys and is the root prefix of Kubernetes or OpenShift. The object kinds are then one
    /// level deeper.
    /// </summary>
    public bool IsOfKubernetes =>
        _prefixes.Values.Any(line =>
            line.Name.ToStringUtf8() is "/registry/" or "/kubernetes.io/" && line.Keys * 2 > Total.Keys
        );

    public IReadOnlyList<TopLine> Prefixes { get; }

    public IReadOnlyList<TopLine> Users { get; }

    public IReadOnlyList<TopLine> Clients { get; }

    public IReadOnlyList<TopWaiting> Waiting { get; }

    public IReadOnlyList<TopCall> Slowest { get; }

    private int RowsMax => Query.Rows == 0 ? int.MaxValue : Query.Rows;

    private Dictionary<ByteString, TopLine> Sum(Func<TopResponse, IEnumerable<TopRow>> table)
    {
        var lines = new Dictionary<ByteString, TopLine>();
        foreach (var answer in _answers)
        {
            // If the answer with the highest revision is not truncated, a row that it lacks has no keys any more. So
            // ignore the sizes that lagging members report for such a row.
            var hasSizes = ReferenceEquals(answer, _answers[0]) || _answers[0].Truncated;
            foreach (var row in table(answer))
            {
                if (!lines.TryGetValue(row.Name, out var line))
                {
                    line = new TopLine(hasSizes ? row : new TopRow(row) { Keys = 0, Bytes = 0 });
                    lines[row.Name] = line;
                }

                line.Add(row, answer.WindowMicros);
            }
        }

        return lines;
    }

    private void MeasureGrowth(TopReport previous)
    {
        var seconds = (_measured - previous._measured).TotalSeconds;
        var absent = previous.IsTruncated ? null : new TopLine(new TopRow());
        Measure(Total, previous.Total);
        foreach (var (name, line) in _prefixes)
            Measure(line, previous._prefixes.GetValueOrDefault(name) ?? absent);

        void Measure(TopLine now, TopLine? before) =>
            now.Growth = before is null
                ? null
                : ((now.Keys - before.Keys) / seconds, (now.Bytes - before.Bytes) / seconds);
    }

    private List<TopLine> Sorted(Dictionary<ByteString, TopLine> lines) =>
        [
            .. lines
                .Values.OrderByDescending(line => line.Rank(Query.Sort))
                .ThenByDescending(static line => line.Rank("busy"))
                .ThenByDescending(static line => line.Rank("bytes"))
                .ThenBy(static line => GoText.OfBytes(line.Name), StringComparer.Ordinal)
                .Take(RowsMax),
        ];
}

internal sealed record TopMember(string Endpoint)
{
    public ulong Id { get; init; }

    public string Name { get; init; } = "";

    public TopResponse? Answer { get; init; }

    /// <summary>When the answer came, on a monotonic clock.</summary>
    public TimeSpan Answered { get; init; }

    public Exception? Failure { get; init; }

    /// <summary>What is wrong with the member, even if it has answered. Empty if nothing is.</summary>
    public string Problem { get; init; } = "";

    public double WindowSeconds => (Answer?.WindowMicros ?? 0) / 1e6;
}

/// <summary>A client's waiting calls, with the name of the member at which they wait.</summary>
internal sealed record TopWaiting(string Member, WaitingRow Row);

/// <summary>A slow call, with the name of the member that served it.</summary>
internal sealed record TopCall(string Member, SlowCall Call)
{
    public static readonly string[] StageNames = ["receive", "queue", "disk", "consensus", "apply", "answer"];

    public long[] StageMicros =>
        [
            Call.ReceiveMicros - Call.QueueMicros,
            Call.QueueMicros,
            Call.DiskMicros,
            Call.ConsensusMicros,
            Call.ApplyMicros,
            Call.AnswerMicros,
        ];

    public long Micros => StageMicros.Sum();
}
