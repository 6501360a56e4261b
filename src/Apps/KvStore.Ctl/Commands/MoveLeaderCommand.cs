using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class MoveLeaderCommand
{
    public static CtlCommand Definition { get; } =
        new("move-leader", "Transfers leadership to another etcd cluster member.", "<transferee-member-id or name>")
        {
            Formats = Formats.SimpleJsonAndProtobuf,
            Completes = [Names.Members],
            Run = RunAsync,
        };

    /// <summary>Only the leader can transfer its leadership, so this looks for it among the endpoints.</summary>
    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(1, "move-leader command needs 1 argument");
        var target = await MemberNames.IdOfAsync(call, call.Arguments[0], static error => error);
        foreach (var endpoint in call.Endpoints)
        {
            using var client = call.ClientOf(GoText.ToUnicode(endpoint));
            var status = await client.Maintenance.StatusAsync(call.Stopping);
            if (status.Header.MemberId != status.Leader)
                continue;
            var answer = await client.Maintenance.MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = target },
                call.Stopping
            );
            call.Printer.MoveLeader(status.Leader, target, answer);
            return;
        }

        throw CtlException.BadArguments($"no leader endpoint given at [{string.Join(' ', call.Endpoints)}]");
    }
}
