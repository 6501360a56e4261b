using System.Text.Json.Nodes;
using KvStore.Archive;

namespace KvStore.Ctl;

/// <summary>
/// `archive list`: shows each history (timeline) with its parent and restorable time spans. It needs no encryption key.
/// </summary>
internal static class ArchiveListCommand
{
    public static CtlCommand Definition { get; } =
        new("list", "Lists the histories of an archive, and the moments that each can restore", "[<url>]")
        {
            Example = "file:///srv/archive",
            Flags = () => OpenedArchive.Flags,
            NeedsCluster = false,
            Effect = Effect.Reads,
            Formats = Formats.SimpleAndJson,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var isJson = call.WantsJson;
        var histories = await OpenedArchive.WithAsync(call, 1, ArchiveUse.List, Read);
        histories = [.. histories.OrderBy(static history => history.Spans.LastOrDefault()?.End.Time)];
        foreach (var hole in histories.SelectMany(static history => history.Holes))
            call.Errors.Write(
                WarningLine.Of(
                    "an object is missing, so the moments from there to the next base cannot be restored",
                    "object",
                    hole
                )
            );
        if (isJson)
            call.Output.Write(new JsonArray([.. histories.Select(Json)]).ToJsonString() + "\n");
        else
            histories.ForEach(history =>
                call.Output.Write(GoText.Of(string.Concat(Lines(history).Select(static line => line + "\n"))))
            );

        static List<ListedHistory> Read(OpenedArchive archive)
        {
            var wanted = archive.Wanted;
            archive.Defaults.CheckAllHistories();
            var current = archive.Defaults.CurrentHistory;
            return wanted.ConvertAll(history => Describe(archive.ReaderOf(history), current));
        }
    }

    private static ListedHistory Describe(ArchiveReader reader, string? current)
    {
        ArchiveLineage? lineage;
        try
        {
            lineage = reader.ReadLineage();
        }
        catch (ArchiveException)
        {
            // The lineage (this history's parent) is not needed to restore. `archive verify` reports its damage.
            lineage = null;
        }

        var spans = ArchiveSpans.Of(reader);
        return new ListedHistory(
            reader.History,
            lineage is { Parent: not 0 } ? lineage : null,
            reader.StoredBytes,
            spans
        )
        {
            IsCurrent = ArchiveNames.Folder(reader.History) == current,
            Holes = ArchiveSpans.Holes(reader),
            FinalGap = ArchiveSpans.FinalGapOf(reader, spans),
        };
    }

    private static IEnumerable<string> Lines(ListedHistory history)
    {
        yield return $"history {ArchiveNames.Folder(history.Id)}, {GoNumbers.Size((ulong)history.Bytes)}"
            + (
                history.Origin is { } origin
                    ? $", continues history {ArchiveNames.Folder(origin.Parent)} from revision {origin.Branch}"
                    : ""
            )
            + (history.IsCurrent ? ", current" : "");
        if (history.Spans.Count == 0)
            yield return "  no base, so nothing can be restored yet";
        foreach (var span in history.Spans)
        {
            yield return $"  {span}, {Rows.Number(span.BaseCount)} {(span.BaseCount == 1 ? "base" : "bases")}";
            if (!span.IsLast)
                yield return span == history.Spans[^1]
                    ? "  gap: later changes have no base yet, or are damaged"
                    : "  gap";
        }

        if (history.FinalGap is { } gap)
            yield return $"  gap: {gap}";
    }

    private static JsonObject Json(ListedHistory history) =>
        new()
        {
            ["history"] = ArchiveNames.Folder(history.Id),
            ["parent"] = history.Origin is null ? null : ArchiveNames.Folder(history.Origin.Parent),
            ["parent_revision"] = history.Origin?.Branch.Value,
            ["current"] = history.IsCurrent,
            ["bytes"] = history.Bytes,
            ["missing"] = new JsonArray([.. history.Holes.Select(static name => JsonValue.Create(name))]),
            ["spans"] = new JsonArray([
                .. history.Spans.Select(span => new JsonObject
                {
                    ["from"] = Json(span.Start),
                    ["to"] = Json(span.End),
                    ["bases"] = span.BaseCount,
                    ["gap_follows"] = !span.IsLast || history.FinalGap is not null,
                }),
            ]),
        };

    internal static JsonObject Json(ArchivePosition position) =>
        new()
        {
            ["time"] = ArchiveTimes.Text(position.Time),
            ["revision"] = position.Revision.Value,
            ["index"] = position.Index.Value,
        };

    private sealed record ListedHistory(ulong Id, ArchiveLineage? Origin, long Bytes, List<ArchiveSpan> Spans)
    {
        /// <summary>Whether a running cluster is known to archive into this history.</summary>
        public required bool IsCurrent { get; init; }

        public required List<string> Holes { get; init; }

        public required FinalGap? FinalGap { get; init; }
    }
}
