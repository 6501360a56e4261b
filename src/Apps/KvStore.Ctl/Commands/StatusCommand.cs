using System.Text.Json.Nodes;
using KvStore.Protocol.Archives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Settings;

namespace KvStore.Ctl;

/// <summary>
/// `kvctl status`: a row for each member, and below them what is wrong. docs/reference/tools.md#status describes the
/// words and the fields. All texts are normal .NET strings.
/// </summary>
internal sealed class StatusCommand(ExaminedCluster cluster)
{
    private const int Columns = 80;
    private const string Gap = "  ";

    /// <summary>Enough for a release with a suffix. It leaves a name at least 12 columns.</summary>
    private const int ReleaseWidthMax = 16;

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
        var alarms = cluster.Alarms.ToList();
        List<Row> rows =
            cluster.Members.Count > 0 ? [.. cluster.Members.Select(RowOf)] : [.. cluster.Strays.Select(RowOf)];
        List<string> problems =
        [
            .. alarms.Select(TextOf),
            .. cluster.Members.Count > 0 ? StrayProblems() : ListProblems(),
        ];
        var archive = ArchiveVerdict.StatusOf(cluster.Statuses);
        // A learner alone cannot show whether its cluster serves, so it is no reason for an alarm.
        var isLoneLearner = cluster.Members.Count == 0 && rows.Exists(static row => row.IsHealthy);
        var isServing = alarms.Count == 0 && (cluster.Readings.Any(Serves) || isLoneLearner);
        var isSound =
            problems.Count == 0 && rows.TrueForAll(static row => row.IsHealthy) && !ArchiveVerdict.HasProblem(archive);
        Severity? severity =
            !isServing ? Severity.Critical
            : !isSound ? Severity.Warning
            : null;
        var revision = cluster.Statuses.Max(static status => (long?)status.Header.Revision);
        return new Report(
            severity,
            revision,
            rows,
            problems,
            archive,
            Settings(),
            HasMembers: cluster.Members.Count > 0
        );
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

    /// <summary>The members' flags may differ. The leader compacts, so its values are shown.</summary>
    private EffectiveSettings? Settings() =>
        cluster.Statuses.MaxBy(static status => status.Leader == status.Header.MemberId)?.EffectiveSettings;

    private Row RowOf(ExaminedMember examined)
    {
        var member = examined.Member;
        var reading = examined.OwnReading;
        var role =
            member.IsReadReplica ? "read replica"
            : member.IsLearner ? "learner"
            : RoleOfVoter(member.ID, reading);
        var isNameShared = cluster.Members.Count(other => other.Member.Name == member.Name) > 1;
        var label = isNameShared && member.Name.Length > 0 ? $"{member.Name} {member.ID:x}" : cluster.NameOf(member.ID);
        return new Row(
            label,
            member.Name,
            member.ID,
            role,
            MemberVerdict.Of(cluster, examined),
            reading,
            LagOf(reading)
        );
    }

    /// <summary>The row of an endpoint, if no endpoint has listed the members.</summary>
    private Row RowOf(MemberReading reading)
    {
        var verdict = MemberVerdict.Of(cluster, reading);
        if (reading.Id is not { } id)
            return new Row(reading.Name.Text, "", null, null, verdict, null, null);
        var role = reading.IsLearner ? "learner" : RoleOfVoter(id, reading);
        return new Row(reading.Name.Text, "", id, role, verdict, reading, LagOf(reading));
    }

    private string RoleOfVoter(ulong id, MemberReading? reading)
    {
        var isNamedLeader = cluster.Readings.Any(other => other.HasRead && other.Status!.Leader == id);
        if (reading is null)
            return isNamedLeader ? "leader" : "voter";
        var leads = reading.Status is { } status ? status.Leader == id : reading.IsSet("etcd_server_is_leader");
        return leads ? "leader"
            : reading.HasLeader ? "follower"
            : "voter";
    }

    private ulong? LagOf(MemberReading? reading) => reading?.Status is { } status ? cluster.LagOf(status) : null;

    private static bool Serves(MemberReading reading) =>
        reading.Status is null ? reading is { ReadFailure: null, HasLeader: true } : reading.HasRead;

    private static List<string> LinesOf(Report report)
    {
        var details = report.Rows.Where(static row => row.Verdict.Detail is not null);
        List<string> notes =
        [
            .. details.Select(static row => $"{row.Label}: {row.Verdict.Detail}"),
            .. report.Problems,
        ];
        if (report.Archive is { } archive)
            notes.Add(GoText.ToShown(Rows.SentenceOf(archive)));
        if (report.Settings is { } settings)
            notes.Add(SettingText.Of(settings));
        var healthy = report.Rows.Count(static row => row.IsHealthy);
        var noun = report.HasMembers || healthy == 0 ? "" : " endpoints";
        notes.Add(
            $"{Rows.Number(healthy)} of {Rows.Number(report.Rows.Count)}{noun} healthy"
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
            row.Verdict.Word,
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
            ["settings"] = report.Settings is { } settings
                ? new JsonObject
                {
                    ["quota_bytes"] = settings.QuotaBytes,
                    ["retention_seconds"] = settings.AutoCompaction?.Milliseconds / 1000.0,
                    ["retention_revisions"] = settings.AutoCompaction?.Revisions,
                }
                : null,
        };

    private static JsonObject JsonOf(Row row) =>
        new()
        {
            ["name"] = row.Name,
            ["id"] = row.Id is { } id ? Rows.Hex(id) : null,
            ["role"] = row.Role,
            ["health"] = row.Verdict.Word,
            ["detail"] = row.Verdict.Detail,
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
        ArchiveStatus? Archive,
        EffectiveSettings? Settings,
        bool HasMembers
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
        MemberVerdict Verdict,
        MemberReading? Reading,
        ulong? Lag
    )
    {
        public bool IsHealthy => Verdict.Health == Health.Healthy;
    }
}
