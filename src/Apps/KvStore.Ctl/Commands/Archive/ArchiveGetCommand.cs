using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>`archive get`: like `get`, but reads the archive instead of a cluster.</summary>
internal static class ArchiveGetCommand
{
    private static Flag<bool> PrefixFlag => Flag.Boolean("--prefix", "Get keys with matching prefix");

    public static CtlCommand Definition { get; } =
        new("get", "Gets a key or a prefix as it was at an archived moment", "[<url>] <key>")
        {
            Example = "file:///srv/archive /app/colour --rev 1200",
            Flags = () =>
                [
                    .. OpenedArchive.Flags,
                    OpenedArchive.AtFlag with
                    {
                        Description = $"{OpenedArchive.AtFlag.Description} (the latest if none given)",
                    },
                    .. ValueDisplay.Flags,
                    PrefixFlag,
                    DecodingPrinter.ValueOnlyFlag,
                    OpenedArchive.RevFlag,
                ],
            NeedsCluster = false,
            Effect = Effect.Reads,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        var printer = DecodingPrinter.ForGet(call);
        var isPrefix = call.Value(PrefixFlag);
        using var keys = new ArchivedKeys(call.Environment.SortSpace, mayStayInMemory: true);
        var revision = await OpenedArchive.WithAsync(call, 2, ArchiveUse.Look, archive =>
        {
            var wanted = GoText.ToBytes(call.Arguments[^1]);
            if (wanted.IsEmpty && !isPrefix)
                throw CtlException.BadArguments("etcdserver: key is not provided");
            var replay = archive.Replay(archive.Moment());
            keys.Read(
                replay,
                key => isPrefix ? key.StartsWith(wanted.Span) : key.SequenceEqual(wanted.Span),
                static _ => { }
            );
            return replay.Reached.Revision.Value;
        });
        var count = 0L;
        void Print()
        {
            printer.BeginGet(new ResponseHeader { Revision = revision });
            foreach (var pair in keys.Pairs)
            {
                call.Stopping.ThrowIfCancellationRequested();
                printer.GetPairs([pair]);
                count++;
            }

            printer.EndGet(more: false, count);
        }

        // On a terminal, the progress line would mix with the keys.
        if (call.Environment.PrintsToTerminal)
            Print();
        else
            call.Progress.While(Print, () => $"keys printed: {Rows.Number(Volatile.Read(ref count))}");
    }
}
