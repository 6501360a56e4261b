using System.Text.Json.Nodes;
using KvStore.Protocol.Archives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// `kvctl status`: a row for each member, and below them what is wrong. docs/reference/tools.md#status describes the
/// words and the fields. All texts are normal .NET strings.
/// </summary>
internal sealed class StatusCommand(ExaminedCluster cluster)
{
    private const int Columns = 80;
    private const string Gap = "  ";
    private const string Healthy = "healthy";

    /// <summary>Enough for a release with a suffix. It leaves a name at least 12 columns.</summary>
    private const int ReleaseWidthMax = 16;

    private readonly List<StatusResponse> _statuses =
    [
        .. cluster.Readings.Select(static reading => reading.Status).OfType<StatusResponse>(),
    ];

    public static CtlCommand Definition { get; } =
        new("status", "Shows each member's role, health, release, size and lag")
        {
            Example = "-w json",
            Effect = Effect.Reads,
            Formats = new("json", "simple", "table"),
            MayBeShortened = false,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(0, "status accepts no arguments; give the cluster's address with --endpoints");
        var report = new StatusCommand(await Examination.GlanceAsync(call)).Read();
        var lines = call.WantsJson ? [JsonOf(report).ToJsonString()] : LinesOf(report);
        call.Output.Write(GoText.Of(string.Concat(lines.Select(static line => line + "\n"))));
        // The exit codes are those of doctor.
        if (report.Severity is { } severity)
            throw new CtlException(severity == Severity.Critical ? ExitCode.BadConnection : ExitCode.Error, "");
    }

    private Report Read()
    {
        var alarms = Alarms();
        List<Row> rows =
            cluster.Members.Count > 0
                ? [.. cluster.Members.Select(member => RowOf(member, alarms))]
                : [.. cluster.Strays.Select(stray => RowOf(stray, alarms))];
        List<string> problems =
        [
            .. alarms.Select(TextOf),
            .. cluster.Members.Count > 0 ? StrayProblems() : ListProblems(),
        ];
        var archive = Archive();
        var isServing = alarms.Count == 0 && cluster.Readings.Any(Serves);
        var isSound =
            problems.Count == 0
            && rows.TrueForAll(static row => row.Health == Healthy)
            && archive is not { Problem.Length: > 0 };
        Severity? severity =
            !isServing ? Severity.Critical
            : !isSound ? Severity.Warning
            : null;
        var revision = _statuses.Max(static status => (long?)status.Header.Revision);
        return new Report(severity, revision, rows, problems, archive);
    }

    private List<(AlarmType Type, ulong Member)> Alarms()
    {
        var reported = cluster
            .Readings.SelectMany(static reading => reading.Conditions.Alarms)
            .Select(static alarm => ((AlarmType)alarm.Type, alarm.Member));
        var listed = cluster
            .Readings.SelectMany(static reading => reading.Alarms)
            .Select(static alarm => (alarm.Alarm, alarm.MemberID));
        return [.. reported.Union(listed)];
    }

    private string TextOf((AlarmType Type, ulong Member) alarm) =>
        $"the alarm {SimplePrinter.AlarmName(alarm.Type)} is raised"
        + (alarm.Member == 0 ? "" : $" for {cluster.NameOf(alarm.Member)}");

    /// <summary>The given endpoints that lead to a server which is not in the member list.</summary>
    private IEnumerable<string> StrayProblems() =>
        cluster
            .Strays.Where(static stray => stray is { Id: not null, IsProxy: false })
            .Select(static stray => $"{stray.Name.Text} is no member of this cluster");

    private IEnumerable<string> ListProblems() =>
        cluster
            .Readings.Take(1)
            .Select(static reading => reading.IsProxy ? "this is a proxy" : MemberReading.Words(reading.MembersFailure))
            .Select(static cause => $"the members are unknown ({cause}), so the rows show the endpoints");

    /// <summary>The member that writes the archive knows its lag best.</summary>
    private ArchiveStatus? Archive() =>
        _statuses
            .Select(static status => status.Archive)
            .OfType<ArchiveStatus>()
            .MinBy(static archive => (!archive.IsWriter, archive.LagMs));

    private Row RowOf(ExaminedMember examined, List<(AlarmType Type, ulong Member)> alarms)
    {
        var member = examined.Member;
        var reading = examined.HasAnswered ? examined.Reading : null;
        var (health, detail) = (cluster.CatchUpOf(member.ID), reading) switch
        {
            ({ Problem.Length: > 0 } stuck, _) => ("stuck", stuck.Text),
            ({ } behind, _) => ("catching up", behind.Text),
            (_, null) when member.ClientURLs.Count == 0 => ("unstarted", $"expected at {UrlsOf(member)}"),
            (_, null) => ("unreachable", WhyUnreachable(examined.Reading)),
            _ when cluster.HasSeceded(examined) => ("split", "it has left the others, and is a cluster of its own"),
            _ => HealthOf(reading, alarms),
        };
        var role =
            member.IsReadReplica ? "read replica"
            : member.IsLearner ? "learner"
            : RoleOfVoter(member.ID, reading);
        var isNameShared = cluster.Members.Count(other => other.Member.Name == member.Name) > 1;
        var label = isNameShared && member.Name.Length > 0 ? $"{member.Name} {member.ID:x}" : cluster.NameOf(member.ID);
        return new Row(label, member.Name, member.ID, role, health, detail, reading, LagOf(reading));
    }

    /// <summary>The row of an endpoint, if no endpoint has listed the members.</summary>
    private Row RowOf(MemberReading reading, List<(AlarmType Type, ulong Member)> alarms)
    {
        if (reading.Id is not { } id)
            return new Row(reading.Name.Text, "", null, null, "unreachable", reading.Error, null, null);
        var (health, detail) = HealthOf(reading, alarms);
        var role = IsLearner(reading) ? "learner" : RoleOfVoter(id, reading);
        return new Row(reading.Name.Text, "", id, role, health, detail, reading, LagOf(reading));
    }

    private static (string Health, string? Detail) HealthOf(
        MemberReading reading,
        List<(AlarmType Type, ulong Member)> alarms
    ) =>
        reading.Conditions switch
        {
            { Suspension: { } suspension } => ("not serving", suspension.Why),
            { Stall: [_, ..] stall } => ("stalled", stall),
            { StoreDamage: [_, ..] damage } => ("damaged", damage),
            _ when !HasLeader(reading) => ("no leader", null),
            _ when alarms.Exists(alarm => alarm.Member == reading.Id) => ("alarm", null),
            _ when Serves(reading) => (Healthy, null),
            // A learner refuses reads by design.
            _ when IsLearner(reading) && reading.Status is not { IsReadReplica: true } => (Healthy, null),
            _ => ("no reads", MemberReading.Words(reading.ReadFailure)),
        };

    private string RoleOfVoter(ulong id, MemberReading? reading)
    {
        var isNamedLeader = cluster.Readings.Any(other => other.HasRead && other.Status!.Leader == id);
        if (reading is null)
            return isNamedLeader ? "leader" : "voter";
        var leads = reading.Status is { } status ? status.Leader == id : IsSet(reading, "etcd_server_is_leader");
        return leads ? "leader"
            : HasLeader(reading) ? "follower"
            : "voter";
    }

    /// <summary>The committed entries that a member has not applied.</summary>
    private ulong? LagOf(MemberReading? reading)
    {
        if (reading?.Status is not { RaftAppliedIndex: var applied })
            return null;
        return _statuses.Select(static status => status.RaftIndex).Append(applied).Max() - applied;
    }

    // A user who may not read the status still gets the metrics, so the next three functions fall back on those.
    private static bool HasLeader(MemberReading reading) =>
        reading.Status is { } status ? status.Leader != 0 : IsSet(reading, "etcd_server_has_leader");

    private static bool IsLearner(MemberReading reading) =>
        reading.Status?.IsLearner ?? IsSet(reading, "etcd_server_is_learner");

    private static bool Serves(MemberReading reading) =>
        reading.Status is null ? reading.ReadFailure is null && HasLeader(reading) : reading.HasRead;

    private static bool IsSet(MemberReading reading, string metric) => reading.Metrics?.Value(metric) == 1;

    private static string UrlsOf(Member member) => string.Join(", ", member.PeerURLs);

    private static string WhyUnreachable(MemberReading? reading) =>
        reading switch
        {
            null => MemberAddresses.NoneWithTls,
            { Id: not null } => $"another member answers at {reading.Name.Text}",
            _ => $"no answer at {reading.Name.Text} ({reading.Error})",
        };

    private static List<string> LinesOf(Report report)
    {
        var details = report.Rows.Where(static row => row.Detail is not null);
        List<string> notes = [.. details.Select(static row => $"{row.Label}: {row.Detail}"), .. report.Problems];
        if (report.Archive is { } archive)
            notes.Add(GoText.ToShown(Rows.Of(archive)));
        var healthy = report.Rows.Count(static row => row.Health == Healthy);
        notes.Add(
            $"{Rows.Number(healthy)} of {Rows.Number(report.Rows.Count)} healthy"
                + (report.Revision is { } revision ? $", revision {Rows.Number(revision)}" : "")
                + (report.Severity is null ? "" : "; `kvctl doctor` says what to do")
        );
        var wrapped = notes.SelectMany(static note => TextColumns.Wrapped(TopText.Printable(note), Columns));
        return [.. TableOf(report.Rows), "", .. wrapped];
    }

    /// <summary>The names get the columns that the other cells leave. Figures are aligned on the right.</summary>
    private static IEnumerable<string> TableOf(List<Row> rows)
    {
        const int FirstFigure = 4;
        List<string[]> table =
        [
            ["NAME", "ROLE", "HEALTH", "RELEASE", "SIZE", "LAG"],
            .. rows.Select(CellsOf),
        ];
        var widths = table[0].Select((_, column) => table.Max(cells => TextColumns.Width(cells[column]))).ToArray();
        widths[0] = Math.Min(widths[0], Columns - widths.Skip(1).Sum(static width => Gap.Length + width));

        string Fitted(string cell, int column)
        {
            var text = TextColumns.Shortened(cell, widths[column]);
            var padding = TextColumns.Padding(text, widths[column]);
            return column < FirstFigure ? text + padding : padding + text;
        }

        return table.Select(cells => string.Join(Gap, cells.Select(Fitted)));
    }

    private static string[] CellsOf(Row row)
    {
        var release = row.Reading?.Release?.Replace("KvStore ", "", StringComparison.Ordinal) ?? "-";
        return
        [
            TopText.Printable(row.Label),
            row.Role ?? "-",
            row.Health,
            TextColumns.Shortened(TopText.Printable(release), ReleaseWidthMax),
            row.Reading?.SizeBytes is { } bytes ? Amounts.Bytes(bytes) : "-",
            row.Lag is { } lag ? Rows.Number(lag) : "-",
        ];
    }

    private static JsonObject JsonOf(Report report) =>
        new()
        {
            ["status"] = Diagnosis.NameOf(report.Severity),
            ["revision"] = report.Revision,
            ["members"] = PageJson.List(report.Rows, JsonOf),
            ["problems"] = PageJson.Texts(report.Problems),
            ["archive"] = report.Archive is { } archive
                ? new JsonObject { ["lag_seconds"] = archive.LagMs / 1000.0, ["problem"] = archive.Problem }
                : null,
        };

    private static JsonObject JsonOf(Row row) =>
        new()
        {
            ["name"] = row.Name,
            ["id"] = row.Id is { } id ? Rows.Hex(id) : null,
            ["role"] = row.Role,
            ["health"] = row.Health,
            ["detail"] = row.Detail,
            ["endpoint"] = row.Reading?.Name.Text,
            ["release"] = row.Reading?.Release,
            ["size_bytes"] = row.Reading?.SizeBytes,
            ["lag"] = row.Lag,
        };

    /// <summary>`Severity` is null if all is well. `Problems` are those that belong to no row.</summary>
    private sealed record Report(
        Severity? Severity,
        long? Revision,
        List<Row> Rows,
        List<string> Problems,
        ArchiveStatus? Archive
    );

    /// <summary>
    /// `Label` tells the row from all others, even if `Name` is empty or shared. `Reading` is null unless the member
    /// itself has answered.
    /// </summary>
    private sealed record Row(
        string Label,
        string Name,
        ulong? Id,
        string? Role,
        string Health,
        string? Detail,
        MemberReading? Reading,
        ulong? Lag
    );
}
