using System.Text.Json.Nodes;
using KvStore.Archive;

namespace KvStore.Ctl;

/// <summary>
/// `archive verify`: reads the selected histories in full. Each fault gets a line on standard error, and makes the
/// command fail.
/// </summary>
internal static class ArchiveVerifyCommand
{
    public static CtlCommand Definition { get; } =
        new("verify", "Reads all objects of an archive, and checks their hashes and that none is missing", "[<url>]")
        {
            Example = "file:///srv/archive",
            Flags = () => OpenedArchive.Flags,
            NeedsCluster = false,
            Effect = Effect.Reads,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var isJson = call.WantsJson;
        var results = await OpenedArchive.WithAsync(call, 1, ArchiveUse.Verify, Verify);
        foreach (var (name, bytes, found) in results)
        {
            foreach (var stranger in found.Strangers)
                call.Errors.Write(
                    WarningLine.Of("an object is not part of the archive, and is ignored", "object", stranger)
                );
            if (found.IsPartlyInClear)
                call.Errors.Write(
                    WarningLine.Of("some moments are not encrypted; read those without the key file", "history", name)
                );
            if (found.FinalGap is { } gap)
                call.Errors.Write(WarningLine.Of($"history {name} ends with a gap", "gap", gap.ToString()));
            foreach (var fault in found.Faults)
                call.Errors.Write(GoText.Of(fault) + "\n");
            if (isJson)
            {
                var faults = new JsonArray([.. found.Faults.Select(static fault => JsonValue.Create(fault))]);
                var line = new JsonObject
                {
                    ["history"] = name,
                    ["bytes"] = bytes,
                    ["bases"] = found.Bases,
                    ["changes"] = found.Changes,
                    ["gaps"] = found.Gaps,
                    ["faults"] = faults,
                };
                call.Output.Write(line.ToJsonString() + "\n");
            }
            else if (found.Faults.Count == 0)
            {
                call.Output.Write(
                    FormattableString.Invariant(
                        $"history {name} is intact: {GoNumbers.Size((ulong)bytes)}, bases: {found.Bases}, changes: {found.Changes}, gaps: {found.Gaps}\n"
                    )
                );
            }
        }

        if (results.FindAll(static result => result.Found.Faults.Count > 0) is [_, ..] faulty)
            throw CtlException.Failure(
                $"not all moments of history {string.Join(", ", faulty.Select(static result => result.Name))} can be restored"
            );
    }

    private static List<(string Name, long StoredBytes, ArchiveVerification Found)> Verify(OpenedArchive archive)
    {
        archive.Defaults.CheckAllHistories();
        return archive.Wanted.ConvertAll(history =>
        {
            var reader = archive.ReaderOf(history);
            archive.ShowProgress(reader, reader.StoredBytes);
            return (ArchiveNames.Folder(history), reader.StoredBytes, ArchiveVerification.Of(reader));
        });
    }
}
