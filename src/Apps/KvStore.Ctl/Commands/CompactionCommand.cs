using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class CompactionCommand
{
    private static Flag<bool> PhysicalFlag =>
        Flag.Boolean("--physical", "'true' to wait for compaction to physically remove all old revisions");

    public static CtlCommand Definition { get; } =
        new("compaction", "Compacts the event history in etcd", "[options] <revision>")
        {
            Flags = () => [PhysicalFlag],
            Formats = Formats.Ignored,
            Run = RunAsync,
        };

    public static Task CompactPhysicallyAsync(Invocation call, KvClient client, CompactionRequest request) =>
        new LongCall(client) { NeedsLeader = true }.RunAsync(call, "removing old revisions", (sender, ending) =>
            sender.Kv.CompactAsync(request, ending)
        );

    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(1, "compaction command needs 1 argument");
        if (!GoNumbers.TryParseInt64(call.Arguments[0], 10, out var revision, out var error))
            throw CtlException.Failure(error);
        var request = new CompactionRequest { Revision = revision, Physical = call.Value(PhysicalFlag) };
        if (request.Physical)
            await CompactPhysicallyAsync(call, call.Client, request);
        else
            await call.Client.Kv.CompactAsync(request, call.Stopping);
        call.Output.Write($"compacted revision {revision}\n");
    }
}
