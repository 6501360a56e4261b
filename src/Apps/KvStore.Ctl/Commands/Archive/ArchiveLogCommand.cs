using System.Buffers.Binary;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Archive;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>
/// Prints a line for each changed key, lease, user, role or limit, and for each compaction. It never shows a password's
/// hash.
/// </summary>
internal sealed class ArchiveLogCommand(Invocation call, bool isJson, List<ByteString> prefixes)
{
    private readonly ValueDisplay? _display = ValueDisplay.Of(call.Line, call);

    private static Flag<string> FromFlag => Flag.Text("--from", "", $"Begin at {ArchiveCommands.Time}");
    private static Flag<string[]> PrefixFlag =>
        Flag.Repeated("--prefix", "Only changes of keys with this prefix; can be repeated");
    private static Flag<string> ToFlag => Flag.Text("--to", "", $"End at {ArchiveCommands.Time}");

    public static CtlCommand Definition { get; } =
        new("log", "Shows who changed what and when", "[<url>]")
        {
            Example = "file:///srv/archive --prefix /app/",
            Flags = () => [.. OpenedArchive.Flags, .. ValueDisplay.Flags, FromFlag, PrefixFlag, ToFlag],
            NeedsCluster = false,
            Effect = Effect.Reads,
            Formats = Formats.SimpleAndJson,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var command = new ArchiveLogCommand(call, call.WantsJson, ArchivedKeys.Prefixes(call.Line, PrefixFlag));
        // On a terminal, the progress line would mix with the output.
        await OpenedArchive.WithAsync(
            call,
            1,
            ArchiveUse.Look,
            command.Print,
            showsProgress: !call.Environment.PrintsToTerminal
        );
    }

    private bool Print(OpenedArchive archive)
    {
        var from = call.IsGiven(FromFlag) ? archive.TimeOf(FromFlag) : DateTime.MinValue;
        var to = call.IsGiven(ToFlag) ? archive.TimeOf(ToFlag) : DateTime.MaxValue;
        if (from > to)
            throw CtlException.BadArguments("--from is after --to");
        var spans = ArchiveSpans.Of(archive.Reader);
        if (call.IsGiven(FromFlag) && spans is [var oldest, ..] && from < oldest.Start.Time)
            call.Errors.Write(
                WarningLine.Of(
                    "--from is before the archive begins; earlier changes may be missing",
                    "archive-start",
                    $"{oldest.Start}"
                )
            );
        archive.ShowProgress(archive.Reader, archive.Reader.StoredBytes);
        foreach (var change in archive.Reader.ReadChanges(from, to, OnGap))
        {
            foreach (
                var version in change.Versions.Where(version =>
                    prefixes.Count == 0 || ArchivedKeys.HasPrefix(version.Key, prefixes)
                )
            )
                Print(change, version);
            if (prefixes.Count > 0)
                continue;
            foreach (var record in change.Records)
                Print(change, record);
            if (change.Compacted > Revision.Zero)
                Print(change, "COMPACT", change.Compacted.ToString(), json =>
                    json["compacted"] = change.Compacted.Value
                );
        }

        if (ArchiveSpans.FinalGapOf(archive.Reader, spans) is { } gap && to > gap.After.Time)
            WarnOfGap(gap.ToString());
        return true;
    }

    private void OnGap(ArchivePosition from, ArchivePosition to) => WarnOfGap($"from {from} to {to}");

    private void WarnOfGap(string gap) =>
        call.Errors.Write(WarningLine.Of("the archive has a gap, whose changes are not shown", "gap", gap));

    private void Print(ArchivedChange change, ArchivedVersion version)
    {
        var pair = version.ToKeyValue();
        var lease = pair.Lease == 0 ? null : new LeaseId(pair.Lease).ToString();
        var size = version.IsDeletion
            ? ""
            : $" ({GoNumbers.Size((ulong)pair.Value.Length)}{(lease is null ? "" : ", lease " + lease)})";
        var decoded = version.IsDeletion ? null : _display?.Decode(pair.Key, pair.Value);
        Print(change, version.IsDeletion ? "DELETE" : "PUT", Quote(pair.Key.Span) + size, json =>
        {
            json["key"] = pair.Key.ToBase64();
            if (!version.IsDeletion)
                json["value"] = pair.Value.ToBase64();
            if (lease is not null)
                json["lease"] = lease;
            if (_display is not null)
                ValueDisplay.AddKey(json, pair.Key);
            if (decoded is not null)
                ValueDisplay.AddValue(json, decoded);
        });
        if (!isJson)
            ValueDisplay.WriteDetails(call.Output, before: null, decoded);
    }

    private void Print(ArchivedChange change, ArchivedRecord record)
    {
        var act = record.IsDeleted ? "DELETE" : "SET";
        switch (record.Table)
        {
            case RecordTable.Lease:
                var lease = new LeaseId(BinaryPrimitives.ReadInt64BigEndian(record.Name.Span)).ToString();
                Print(change, $"LEASE-{act}", lease, json => json["lease"] = lease);
                break;
            case RecordTable.User or RecordTable.Role:
                var kind = record.Table == RecordTable.User ? "USER" : "ROLE";
                Print(change, $"{kind}-{act}", Quote(record.Name.Span), json =>
                    json["name"] = GoText.ToShown(GoText.OfBytes(record.Name.Span))
                );
                break;
            case RecordTable.Limit:
                Print(change, $"LIMIT-{act}", Quote(record.Name.Span), json =>
                    json["prefix"] = Convert.ToBase64String(record.Name.Span)
                );
                break;
            case RecordTable.Settings:
                Print(change, $"SETTINGS-{act}", "", static _ => { });
                break;
            // Each user or role change also writes the auth record, to raise the auth revision. Written alone, it means
            // that authentication was turned on or off.
            case RecordTable.Auth when change.Records.Count == 1:
                Print(change, record.Value.Span[0] == 0 ? "AUTH-DISABLE" : "AUTH-ENABLE", "", static _ => { });
                break;
        }
    }

    private void Print(ArchivedChange change, string action, string subject, Action<JsonObject> describe)
    {
        if (!isJson)
        {
            var user = change.User.Length == 0 ? "-" : GoText.Quote(GoText.Of(change.User));
            call.Output.Write(
                $"{ArchiveTimes.Text(change.At.Time)} revision {change.At.Revision} index {change.At.Index} user {user} {action}"
            );
            call.Output.Write(subject.Length == 0 ? "\n" : $" {subject}\n");
            return;
        }

        var json = ArchiveListCommand.Json(change.At);
        json["user"] = change.User;
        json["action"] = action;
        describe(json);
        call.Output.Write(json.ToJsonString() + "\n");
    }

    private static string Quote(ReadOnlySpan<byte> bytes) => GoText.Quote(GoText.OfBytes(bytes));
}
