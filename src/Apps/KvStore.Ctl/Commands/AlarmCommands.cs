using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class AlarmCommands
{
    public static CommandGroup Group { get; } =
        new("alarm", "Alarm related commands")
        {
            new CtlCommand("disarm", "Disarms all alarms") { Run = DisarmAsync },
            new CtlCommand("list", "Lists all alarms") { Effect = Effect.Reads, Run = ListAsync },
        };

    private static async Task ListAsync(Invocation call)
    {
        RefuseArguments(call, "list");
        call.Printer.Alarm(await call.Client.Maintenance.AlarmsAsync(call.Stopping));
    }

    /// <summary>Disarms each alarm, because there is no call that disarms all of them.</summary>
    private static async Task DisarmAsync(Invocation call)
    {
        RefuseArguments(call, "disarm");
        var raised = await call.Client.Maintenance.AlarmsAsync(call.Stopping);
        var disarmed = new AlarmResponse();
        foreach (var alarm in raised.Alarms)
        {
            await call.Client.Maintenance.DisarmAsync(alarm, call.Stopping);
            disarmed.Alarms.Add(alarm);
        }

        call.Printer.Alarm(disarmed);
    }

    private static void RefuseArguments(Invocation call, string command) =>
        call.RequireArguments(0, $"alarm {command} command accepts no arguments");
}
