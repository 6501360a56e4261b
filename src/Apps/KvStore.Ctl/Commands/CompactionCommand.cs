using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class CompactionCommand
{
    public static Command Definition { get; } =
        new CtlCommand("compaction", "Compacts the event history in etcd", "[options] <revision>")
        {
            Flags = () =>
                [Flag.Boolean("--physical", "'true' to wait for compaction to physically remove all old revisions")],
            Run = RunAsync,
        };

    public static Task CompactPhysicallyAsync(Invocation call, KvClient client, CompactionRequest request) =>
        new LongCall(client) { NeedsLeader = true }.RunAsync(call, "removing old revisions", (sender, ending) =>
            sender.Kv.CompactAsync(request, ending)
        );

    private static async Task RunAsync(Invocation call)
    {
        if (call.Arguments.Count != 1)
            throw new CtlException(ExitCode.BadArguments, "compaction command needs 1 argument");
        if (!GoNumbers.TryParseInt64(call.Arguments[0], 10, out var revision, out var error))
            throw new CtlException(ExitCode.Error, error);
        var request = new CompactionRequest { Revision = revision, Physical = call.Line.GetValue<bool>("--physical") };
        if (request.Physical)
            await CompactPhysicallyAsync(call, call.Client, request);
        else
            await call.Client.Kv.CompactAsync(request, call.Stopping);
        call.Output.Write($"compacted revision {revision}\n");
    }
}
