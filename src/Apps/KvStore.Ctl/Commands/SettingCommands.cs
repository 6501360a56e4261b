using KvStore.Grpc;
using KvStore.Protocol.Settings;

namespace KvStore.Ctl;

/// <summary>`kvctl setting`: the quota and the automatic compaction of the whole cluster, which etcd lacks.</summary>
internal static class SettingCommands
{
    private const string Quota = "quota";
    private const string AutoCompaction = "auto-compaction";

    private static Flag<long> QuotaFlag => Flag.Bytes("--quota", "0", "Maximum size of the database, such as 8GiB");
    private static Flag<TimeSpan> TimeFlag =>
        Flag.Duration("--auto-compaction", "0s", "Time for which old versions are kept, such as 1h (0: keep all)");
    private static Flag<long> RevisionsFlag =>
        Flag.Integer("--auto-compaction-revisions", "0", "Number of revisions that are kept, instead of a time");
    private static Flag<bool> ForceFlag =>
        Flag.Boolean("--force", "Go on although the quota is below the present use, or a disk may be too small");

    public static CommandGroup Group { get; } = NewGroup();

    private static CommandGroup NewGroup()
    {
        var formats = new Formats("json", "simple");
        var group = new CommandGroup("setting", "Sets the quota and the compaction of the whole cluster (KvStore only)")
        {
            MayBeShortened = false,
        };
        group.Add(
            new CtlCommand("list", "Lists the effective settings, and where they come from")
            {
                Example = "-w json",
                Effect = Effect.Reads,
                Formats = formats,
                Run = ListAsync,
            }
        );
        group.Add(
            new CtlCommand("remove", "Lets each member follow its own flags again", $"<{Quota}|{AutoCompaction}>...")
            {
                Example = $"{Quota} {AutoCompaction}",
                Flags = () => [ForceFlag],
                Formats = formats,
                Run = RemoveAsync,
            }
        );
        group.Add(
            new CtlCommand("set", "Changes settings on all members at once, without a restart")
            {
                Example = "--quota 8GiB --auto-compaction 1h",
                Flags = () => [TimeFlag, RevisionsFlag, ForceFlag, QuotaFlag],
                Formats = formats,
                Run = SetAsync,
            }
        );
        return group;
    }

    private static Task SetAsync(Invocation call)
    {
        call.RequireArguments(0, "setting set command accepts no arguments; give a flag, as in --quota 8GiB");
        var values = new ClusterSettings();
        if (call.IsGiven(QuotaFlag))
            values.QuotaBytes = call.Value(QuotaFlag);
        if (call.IsGiven(TimeFlag) || call.IsGiven(RevisionsFlag))
        {
            // Round away from zero, so that a time that is too short is refused, and does not switch compaction off.
            var milliseconds = call.Value(TimeFlag).TotalMilliseconds;
            values.AutoCompaction = new Retention
            {
                Milliseconds = (long)(milliseconds < 0 ? Math.Floor(milliseconds) : Math.Ceiling(milliseconds)),
                Revisions = call.Value(RevisionsFlag),
            };
        }

        if (!values.HasQuotaBytes && values.AutoCompaction is null)
            throw CtlException.BadArguments(
                "setting set command needs --quota, --auto-compaction or --auto-compaction-revisions"
            );
        return ChangeAsync(call, new SettingChangeRequest { Values = values });
    }

    private static Task RemoveAsync(Invocation call)
    {
        var names = call.Arguments.ToList();
        if (names.Count == 0 || names.Exists(static name => name is not (Quota or AutoCompaction)))
            throw CtlException.BadArguments($"setting remove command needs {Quota}, {AutoCompaction} or both");
        var request = new SettingChangeRequest
        {
            RemovesQuota = names.Contains(Quota),
            RemovesAutoCompaction = names.Contains(AutoCompaction),
        };
        return ChangeAsync(call, request);
    }

    private static Task ListAsync(Invocation call)
    {
        call.RequireArguments(0, "setting list command accepts no arguments");
        return PrintAsync(call.Printer, call.Client.Settings.ListAsync(call.Stopping));
    }

    private static Task ChangeAsync(Invocation call, SettingChangeRequest request)
    {
        request.Force = call.Value(ForceFlag);
        return PrintAsync(call.Printer, call.Client.Settings.ChangeAsync(request, call.Stopping));
    }

    private static async Task PrintAsync(Printer printer, Task<SettingsResponse> answering)
    {
        try
        {
            var answer = await answering;
            printer.Confirm(answer, TextOf(answer.Settings));
        }
        catch (GrpcException unknown) when (unknown.Code == StatusCode.Unimplemented)
        {
            throw CtlException.Failure(
                "this member has no settings of the cluster: it is etcd or an older release; `kvctl status` shows the releases"
            );
        }
        catch (GrpcException refused) when (refused.Status.Message.StartsWith("kvstore: ", StringComparison.Ordinal))
        {
            throw CtlException.Failure(GoText.Of(refused.Status.Message));
        }
    }

    private static string TextOf(EffectiveSettings settings)
    {
        static string Source(bool isOfCluster) => isOfCluster ? "set for the cluster" : "this member's flag";
        return $"{Quota}: {SettingText.QuotaOf(settings)} ({Source(settings.IsQuotaOfCluster)})\n"
            + $"{AutoCompaction}: {SettingText.AutoCompactionOf(settings)} ({Source(settings.IsAutoCompactionOfCluster)})";
    }
}
