using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class DowngradeCommands
{
    public static Command Group { get; } =
        new("downgrade", "Downgrade related commands")
        {
            Subcommands =
            {
                new CtlCommand("cancel", "Cancel the ongoing downgrade action to cluster")
                {
                    Run = call => RunAsync(call, "cancel", DowngradeRequest.Types.DowngradeAction.Cancel, ""),
                },
                new CtlCommand("enable", "Start a downgrade action to cluster", "<TARGET_VERSION>")
                {
                    Run = call => RunAsync(call, "enable", DowngradeRequest.Types.DowngradeAction.Enable, Target(call)),
                },
                new CtlCommand(
                    "validate",
                    "Validate downgrade capability before starting downgrade",
                    "<TARGET_VERSION>"
                )
                {
                    Run = call =>
                        RunAsync(call, "validate", DowngradeRequest.Types.DowngradeAction.Validate, Target(call)),
                },
            },
        };

    private static string Target(Invocation call)
    {
        if (call.Arguments.Count < 1)
            throw new CtlException(ExitCode.BadArguments, "TARGET_VERSION not provided");
        if (call.Arguments.Count > 1)
            throw new CtlException(ExitCode.BadArguments, "too many arguments");
        return GoText.ToUnicode(call.Arguments[0]);
    }

    private static async Task RunAsync(
        Invocation call,
        string act,
        DowngradeRequest.Types.DowngradeAction action,
        string target
    )
    {
        var answer = await call.Client.Maintenance.DowngradeAsync(
            new DowngradeRequest { Action = action, Version = target },
            call.Stopping
        );
        call.Printer.Confirm(answer, $"Downgrade {act} success, cluster version {GoText.Of(answer.Version)}");
    }
}
