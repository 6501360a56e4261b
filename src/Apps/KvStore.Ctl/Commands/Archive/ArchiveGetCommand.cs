using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>`archive get`: like `get`, but reads the archive instead of a cluster.</summary>
internal static class ArchiveGetCommand
{
    public static async Task RunAsync(Invocation call)
    {
        var printer = DecodingPrinter.ForGet(call);
        var isPrefix = call.Line.GetValue<bool>("--prefix");
        using var keys = new ArchivedKeys(call.Environment.SortSpace, mayStayInMemory: true);
        var revision = await OpenedArchive.WithAsync(call, 2, archive =>
        {
            var wanted = GoText.ToBytes(call.Arguments[1]);
            if (wanted.IsEmpty && !isPrefix)
                throw new CtlException(ExitCode.BadArguments, "etcdserver: key is not provided");
            var replay = archive.Replay("--at", "--rev", indexFlag: null);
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
