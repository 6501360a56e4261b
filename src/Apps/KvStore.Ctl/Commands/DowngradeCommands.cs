using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class DowngradeCommands
{
    public static CommandGroup Group { get; } =
        new("downgrade", "Downgrade related commands")
        {
            new CtlCommand("cancel", "Cancel the ongoing downgrade action to cluster")
            {
                Formats = Formats.SimpleJsonAndProtobuf,
                Run = call => RunAsync(call, "cancel", DowngradeRequest.Types.DowngradeAction.Cancel, ""),
            },
            new CtlCommand("enable", "Start a downgrade action to cluster", "<TARGET_VERSION>")
            {
                Formats = Formats.SimpleJsonAndProtobuf,
                Run = call => RunAsync(call, "enable", DowngradeRequest.Types.DowngradeAction.Enable, Target(call)),
            },
            new CtlCommand("validate", "Validate downgrade capability before starting downgrade", "<TARGET_VERSION>")
            {
                Effect = Effect.Reads,
                Run = call => RunAsync(call, "validate", DowngradeRequest.Types.DowngradeAction.Validate, Target(call)),
            },
        };

    private static string Target(Invocation call)
    {
        if (call.Arguments.Count < 1)
            throw CtlException.BadArguments("TARGET_VERSION not provided");
        call.RequireArguments(0, 1, "too many arguments");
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
