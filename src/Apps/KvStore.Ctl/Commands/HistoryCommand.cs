using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Decoding;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Prints what each revision changed in a key, oldest first. It uses a watch, because only that shows deletions and
/// what came before them.
/// </summary>
internal sealed class HistoryCommand(Invocation call, ByteString key, ValueDisplay display)
{
    /// <summary>
    /// How often to request progress: etcd ignores the request while the watcher is behind, and lets watchers catch up
    /// every 100 ms.
    /// </summary>
    private static readonly TimeSpan _progressInterval = TimeSpan.FromMilliseconds(250);

    private DecodedValue? _value;
    private long _lease;
    private long _printed;

    private static Flag<long> RevFlag => Flag.Integer("--rev", "0", "Begin with the key as it was at this revision");

    public static CtlCommand Definition { get; } =
        new("history", "Shows what each revision changed in a key, back to the last compaction", "<key>")
        {
            Example = "/app/colour",
            Flags = () => [RevFlag, .. ValueDisplay.DetailFlags],
            Effect = Effect.Reads,
            Run = RunAsync,
        };

    private static Task RunAsync(Invocation call)
    {
        call.RequireArguments(1, "history command needs one argument as key");
        var command = new HistoryCommand(call, GoText.ToBytes(call.Arguments[0]), new ValueDisplay(call.Line, call));
        return command.PrintAsync(Math.Max(1, call.Value(RevFlag)));
    }

    private async Task PrintAsync(long from)
    {
        var now = await ReadAsync(revision: 0);
        if (from > now.Header.Revision)
            throw CtlException.Failure(EtcdErrors.FutureRevision.Text);
        // For an existing key, stop at its last change. That avoids progress notifications, which old etcd releases
        // send too early.
        var until = now.Kvs is [var current] ? current.ModRevision : now.Header.Revision;
        while (true)
        {
            try
            {
                await PrintStateAsync(from);
                if (_printed < until)
                    await FollowAsync(from, until, needsProgress: now.Kvs.Count == 0);
                break;
            }
            catch (CompactedException compacted)
            {
                from = compacted.CompactRevision.Value;
                _value = null;
                await NoteAsync($"revisions before {from} are compacted");
                if (from > now.Header.Revision)
                    throw CtlException.Failure(
                        "the versions were compacted while they were read; run the command again"
                    );
            }
        }

        if (_printed == 0)
            await NoteAsync("the key is in none of the revisions that were read");
    }

    /// <summary>
    /// Prints the key as it was at a revision. This shows a version that outlived a compaction, which a watch no longer
    /// reports.
    /// </summary>
    private async Task PrintStateAsync(long revision)
    {
        try
        {
            if ((await ReadAsync(revision)).Kvs is [var pair])
                Print(pair.ModRevision, pair.Version, pair.Lease, pair.Value.Span);
        }
        catch (GrpcException refused) when (refused.Status.Message == EtcdErrors.Compacted.Text)
        {
            // Ignore a compacted revision: the watch that follows fails too, and its error names the compaction
            // revision.
        }
    }

    private async Task FollowAsync(long from, long until, bool needsProgress)
    {
        var options = new WatchOptions { From = new Revision(from) };
        await using var watch = await call.Client.Watch.StartAsync(KeyRange.One(key), options, call.Stopping);
        for (var reached = 0L; reached < until; )
        {
            await call.Output.FlushAsync();
            if (await watch.ReadWithinAsync(_progressInterval, call.Environment.Time, call.Stopping) is not { } batch)
            {
                // A watch would wait forever for an unreachable cluster. This read fails after --command-timeout.
                await call.Client.Kv.RangeAsync(new RangeRequest { Key = key, CountOnly = true }, call.Stopping);
                if (needsProgress)
                    await watch.RequestProgressAsync(call.Stopping);
                continue;
            }

            foreach (
                var entry in batch
                    .Events.Select(static change => change.Entry)
                    .Where(entry => entry.ModRevision.Value <= until)
            )
                Print(entry.ModRevision.Value, entry.Version, entry.Lease.Value, entry.Value.Span);
            reached = batch.Revision.Value;
        }
    }

    private async Task<RangeResponse> ReadAsync(long revision) =>
        await call.Client.Kv.RangeAsync(new RangeRequest { Key = key, Revision = revision }, call.Stopping);

    /// <summary>Prints one change of the key. Version zero is a deletion.</summary>
    private void Print(long revision, long version, long lease, ReadOnlySpan<byte> stored)
    {
        if (revision <= _printed)
            return;
        var value = version == 0 ? null : display.Decode(key, ByteString.CopyFrom(stored));
        var action = version switch
        {
            0 => "deleted",
            1 => "created",
            _ => "changed",
        };
        if (display.IsJson)
        {
            var json = new JsonObject
            {
                ["revision"] = revision,
                ["action"] = action,
                ["version"] = version,
                ["lease"] = lease,
            };
            if (value is not null)
                ValueDisplay.AddValue(json, value);
            if (value is not null && _value is not null)
                ValueDisplay.AddChanges(json, _value, value);
            ValueDisplay.WriteJson(call.Output, json);
        }
        else
        {
            var note = value is null
                ? ""
                : $" (version {version}{(lease != 0 ? $", lease {lease:x16}" : _lease != 0 ? ", no lease" : "")})";
            call.Output.Write($"revision {revision}: {action}{note}\n");
            ValueDisplay.WriteDetails(call.Output, value is null ? null : _value, value);
        }

        _printed = revision;
        _value = value;
        _lease = lease;
    }

    private async Task NoteAsync(string text)
    {
        await call.Output.FlushAsync();
        await call.Errors.WriteAsync(text + "\n");
        await call.Errors.FlushAsync();
    }
}
