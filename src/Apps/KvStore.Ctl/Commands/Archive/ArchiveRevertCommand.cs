using System.Text.Json.Nodes;
using KvStore.Archive;
using KvStore.Client;
using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Writes archived keys back to a running cluster, as ordinary transactions. It is not atomic, and keeps no state: a
/// second run compares again, and so finds only what is left. Standard output has a line for each key that differs.
/// </summary>
internal sealed class ArchiveRevertCommand(Invocation call, bool isJson)
{
    /// <summary>An error names at most this many concurrently changed keys. Standard output lists all.</summary>
    private const int NamesMax = 10;

    /// <summary>The per-key reverts that are finished, each with the action that was finally taken.</summary>
    private readonly List<RevertStep> _done = [];
    private readonly ValueDisplay? _display = ValueDisplay.Of(call.Line, call);

    public static async Task RunAsync(Invocation call)
    {
        var flags = call.Line;
        var command = new ArchiveRevertCommand(call, OpenedArchive.WantsJson(call));
        var prefixes = ArchivedKeys.Prefixes(flags, "--prefix");
        if (prefixes.Count == 0)
            throw new CtlException(
                ExitCode.BadArguments,
                "archive revert command needs --prefix; --prefix \"\" means all keys"
            );
        if (!flags.IsGiven("--to-time") && !flags.IsGiven("--to-revision") && !flags.IsGiven("--to-index"))
            throw new CtlException(
                ExitCode.BadArguments,
                "archive revert command needs --to-time, --to-revision or --to-index"
            );
        var excluded = ArchivedKeys.Prefixes(flags, "--exclude");
        if (excluded.Find(left => prefixes.Exists(prefix => prefix.Span.StartsWith(left.Span))) is { } whole)
            throw new CtlException(
                ExitCode.BadArguments,
                $"--exclude {GoText.Quote(GoText.OfBytes(whole))} leaves out all keys of a --prefix"
            );
        if (command._display is not null && !flags.GetValue<bool>("--dry-run"))
            throw new CtlException(ExitCode.BadArguments, "--decode needs --dry-run");
        var (then, at, isAfterEnd) = await OpenedArchive.WithAsync(call, 1, archive =>
        {
            var replay = RevertSource.Find(call, archive);
            return (
                ArchivedKeys.Read(replay, key => ArchivedKeys.HasPrefix(key, prefixes)),
                replay.Reached,
                replay.IsAfterEnd
            );
        });
        var plan = new RevertPlan(
            call.Client,
            flags.GetValue<bool>("--delete-newer"),
            flags.GetValue<bool>("--without-lease"),
            call.Stopping
        )
        {
            KeepsCurrentValues = command._display is not null,
            Excluded = excluded,
        };
        var steps = await call.Progress.WhileAsync(plan.MakeAsync(then, prefixes), static () =>
            "comparing with the cluster"
        );
        // Refuse if the archive ends before the requested time. The revert could undo writes made between the archive's
        // end and that time, which exist only in the cluster.
        if (isAfterEnd && steps.Exists(static step => step.Writes))
        {
            throw new CtlException(
                ExitCode.Error,
                $"the archive ends before that time, at {at}, and lacks later changes of these keys; "
                    + (
                        flags.IsGiven("--history")
                            ? "if that history has ended with a restore, leave out --history; otherwise "
                            : ""
                    )
                    + $"wait until it has caught up, or use --to-index {at.Index} to undo all that came after its end"
            );
        }

        foreach (var prefix in plan.EmptyPrefixes)
            call.Errors.Write(WarningLine.Of("a prefix has no key, then or now", "prefix", prefix.ToStringUtf8()));
        foreach (var prefix in plan.Excluded.Except(plan.UsedExclusions))
            call.Errors.Write(
                WarningLine.Of(
                    "an --exclude matches no key under the prefixes, then or now",
                    "exclude",
                    prefix.ToStringUtf8()
                )
            );
        var isDry = flags.GetValue<bool>("--dry-run");
        foreach (var step in steps.Where(step => isDry || !step.Writes))
            command.OnDone(step);
        var writes = steps.FindAll(static step => step.Writes);
        if (!isDry)
            await command.WriteAsync(writes, at);
        await call.Output.FlushAsync();
        command.Summarize(at, isDry);
        command.ThrowIfKeysAreLeft(writes.Count, at);
    }

    private async Task WriteAsync(List<RevertStep> steps, ArchivePosition at)
    {
        var writer = new RevertWriter(call.Client, call.Line.GetValue<bool>("--without-lease"), OnDone, call.Stopping);
        var before = _done.Count;
        var goOn = $"to go on, run the command again with --to-index {at.Index}";
        try
        {
            var writing = writer.WriteAsync(steps);
            await (
                call.Environment.PrintsToTerminal
                    ? writing
                    : call.Progress.WhileAsync(writing, () => ProgressLine.Bar(_done.Count - before, steps.Count))
            );
        }
        catch (Exception ended)
            when (ended is OperationCanceledException or GrpcException && call.Stopping.IsCancellationRequested)
        {
            call.Errors.Write($"interrupted; {HowFar(steps.Count)}; {goOn}\n");
            throw;
        }
        catch (GrpcException failed)
        {
            throw new CtlException(
                ExitCode.Error,
                $"{ErrorText.Of(failed)}, in the transaction from {Quote(writer.Current!)} on; {HowFar(steps.Count)}"
                    + (
                        failed.IsTransient()
                            ? $"; {goOn}"
                            : $" (--to-index {at.Index}); remove that cause first, or leave the refused keys out with --exclude"
                    )
            );
        }
    }

    private void ThrowIfKeysAreLeft(int keys, ArchivePosition at)
    {
        var causes = new List<string>();
        if (_done.FindAll(static step => step.Action == RevertAction.Busy) is [_, ..] busy)
        {
            causes.Add(
                $"changed by somebody else meanwhile, and left so: {string.Join(", ", busy.Take(NamesMax).Select(Quote))}"
                    + (busy.Count > NamesMax ? $" and {Rows.Number(busy.Count - NamesMax)} more" : "")
                    + $"; leave such keys out with --exclude, or stop their writers and then revert them with --to-index {at.Index}"
            );
        }

        if (_done.FindAll(static step => step.Action == RevertAction.TooLarge) is [_, ..] large)
        {
            causes.Add(
                $"too large for a transaction: {string.Join(", ", large.Select(Quote))}; "
                    + "put each with its value from `kvctl archive get -w json`, or raise --max-request-bytes on the members and for kvctl"
            );
        }

        if (causes.Count > 0)
            throw new CtlException(ExitCode.Error, $"{HowFar(keys)}; {string.Join("; ", causes)}");
    }

    private string HowFar(int keys) =>
        FormattableString.Invariant($"reverted {_done.Count(static step => step.Writes)} of {keys} keys");

    private static string Quote(RevertStep step) => GoText.Quote(GoText.OfBytes(step.Key));

    private void OnDone(RevertStep step)
    {
        _done.Add(step);
        if (step.Action != RevertAction.TooLarge)
            Print(step);
    }

    private void Print(RevertStep step)
    {
        var action = step.Action switch
        {
            RevertAction.Create => "create",
            RevertAction.Change => "change",
            RevertAction.Delete => "delete",
            RevertAction.Keep => "keep",
            RevertAction.Busy => "busy",
            _ => "skip",
        };
        var note = step.Action switch
        {
            RevertAction.Keep => " (newer)",
            RevertAction.Skip => " (its lease is gone)",
            RevertAction.Busy => " (changed by somebody else meanwhile)",
            _ => step.IsLeaseGone ? " (without its lease, which is gone)" : "",
        };
        if (!isJson)
        {
            call.Output.Write($"{action} {Quote(step)}{note}\n");
            if (step.Writes)
                _display?.WriteRevert(call.Output, step);
            return;
        }

        var json = new JsonObject
        {
            ["action"] = action,
            ["key"] = step.Key.ToBase64(),
            ["value"] = step.Then?.Value.ToBase64(),
            ["lease_gone"] = step.IsLeaseGone,
        };
        _display?.AddRevert(json, step);
        call.Output.Write(json.ToJsonString() + "\n");
    }

    private void Summarize(ArchivePosition at, bool isDry)
    {
        string Count(RevertAction action) => Rows.Number(_done.Count(step => step.Action == action));
        call.Errors.Write(
            $"{(isDry ? "would revert" : "reverted")} to {at}: "
                + $"{Count(RevertAction.Create)} created, {Count(RevertAction.Change)} changed, {Count(RevertAction.Delete)} deleted\n"
        );
        if (Count(RevertAction.Keep) is not "0" and var kept)
            call.Errors.Write($"newer keys that stay: {kept}; --delete-newer deletes them\n");
        if (Count(RevertAction.Skip) is not "0" and var skipped)
            call.Errors.Write(
                $"keys that are skipped because their lease is gone: {skipped}; --without-lease puts them, and they never expire\n"
            );
    }
}
