using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>Every choice of a restore. They are made once, so that all members get the same.</summary>
internal sealed record RestorePlan
{
    private const int Format = 1;

    /// <summary>Random, so that members which got different files have different cluster IDs.</summary>
    public required string Token { get; init; }

    public required List<RestoredMember> Members { get; init; }

    public required Term Term { get; init; }

    /// <summary>The revision at which the restored cluster begins.</summary>
    public required Revision Revision { get; init; }

    /// <summary>What a member adds to the snapshot's revision. Zero if the snapshot is raised already.</summary>
    public required long Bump { get; init; }

    public required RestoreOrigin Origin { get; init; }

    public string MemberNames =>
        string.Join(
            ", ",
            Members.Select(static member => member.Name + (member.IsReadReplica ? " (read replica)" : ""))
        );

    /// <param name="text">The result of <see cref="ToLine"/>.</param>
    /// <param name="path">The file, for errors.</param>
    /// <param name="damaged">The error for any other text.</param>
    public static RestorePlan Read(string text, string path, string damaged) => FolderJson.Read(text, damaged, root =>
        {
            long Number(string name) => FolderJson.Field(root, name).GetValue<long>();

            if (Number("format") != Format)
                throw Outcome.Refusal(
                    $"{path} was made by a newer release; install that release on this machine first"
                );
            var history = ulong.Parse(
                FolderJson.Text(root, "history"),
                NumberStyles.HexNumber,
                CultureInfo.InvariantCulture
            );
            var isLatest = FolderJson.Field(root, "latest").GetValue<bool>();
            return new RestorePlan
            {
                Token = FolderJson.Text(root, "token"),
                Members = [.. FolderJson.Field(root, "members").AsArray().Select(MemberOf)],
                Term = new Term((ulong)Number("term")),
                Revision = new Revision(Number("revision")),
                Bump = Number("bump"),
                Origin = new RestoreOrigin(history, new Revision(Number("sourceRevision")), isLatest),
            };
        });

    /// <summary>JSON without a line break.</summary>
    public string ToLine() =>
        new JsonObject
        {
            ["format"] = Format,
            ["token"] = Token,
            ["members"] = new JsonArray([.. Members.Select(JsonOf)]),
            ["term"] = Term.Value,
            ["revision"] = Revision.Value,
            ["bump"] = Bump,
            ["history"] = Origin.History.ToString("x16", CultureInfo.InvariantCulture),
            ["sourceRevision"] = Origin.Revision.Value,
            ["latest"] = Origin.IsLatest,
        }.ToJsonString();

    public BootstrapPlan FoundingOf(RestoredMember self)
    {
        var replicas = Members.Where(static member => member.IsReadReplica).Select(static member => member.Name);
        var founding = BootstrapPlan.Found(
            Members.ConvertAll(static member => (member.Name, member.PeerUrls)),
            Token,
            self.Name,
            replicas.ToHashSet(StringComparer.Ordinal)
        );
        return founding with { TermMin = Term };
    }

    private static RestoredMember MemberOf(JsonNode? member) =>
        member is null
            ? throw new JsonException()
            : new RestoredMember(
                FolderJson.Text(member, "name"),
                Flag.Split(FolderJson.Text(member, "peerUrls")),
                FolderJson.Field(member, "readReplica").GetValue<bool>()
            );

    private static JsonObject JsonOf(RestoredMember member) =>
        new()
        {
            ["name"] = member.Name,
            ["peerUrls"] = string.Join(',', member.PeerUrls),
            ["readReplica"] = member.IsReadReplica,
        };
}

internal sealed record RestoredMember(string Name, IReadOnlyList<string> PeerUrls, bool IsReadReplica);

/// <summary>Where the restored data comes from.</summary>
/// <param name="History">The archive's history; zero for a backup.</param>
/// <param name="Revision">The data's revision before it is raised.</param>
/// <param name="IsLatest">True for the last state of an archive.</param>
internal sealed record RestoreOrigin(ulong History, Revision Revision, bool IsLatest);
