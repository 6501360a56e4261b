using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>`archive get`: like `get`, but reads the archive instead of a cluster.</summary>
internal static class ArchiveGetCommand
{
    public static async Task RunAsync(Invocation call)
    {
        var printer = DecodingPrinter.ForGet(call);
        var isPrefix = call.Line.GetValue<bool>("--prefix");
        printer.Get(await OpenedArchive.WithAsync(call, 2, archive =>
            {
                var wanted = GoText.ToBytes(call.Arguments[1]);
                if (wanted.IsEmpty && !isPrefix)
                    throw new CtlException(ExitCode.BadArguments, "etcdserver: key is not provided");
                var replay = archive.Replay("--at", "--rev", indexFlag: null);
                var pairs = ArchivedKeys
                    .Read(replay, key => isPrefix ? key.StartsWith(wanted.Span) : key.SequenceEqual(wanted.Span))
                    .Values.ToList();
                pairs.Sort(static (left, right) => ArchivedKeys.Compare(left.Key, right.Key));
                return new RangeResponse
                {
                    Header = new ResponseHeader { Revision = replay.Reached.Revision.Value },
                    Kvs = { pairs },
                    Count = pairs.Count,
                };
            }));
    }
}
