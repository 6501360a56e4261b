using KvStore.Grpc;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Prints the answer to a range while its parts arrive, exactly as the whole answer would be printed. The first part
/// has the header and the count, and the last part says whether the limit left keys out.
/// </summary>
internal sealed class RangePrinting(Invocation call, RangeRequest request, Func<Printer> createPrinter)
{
    private long _printed;

    public async Task PrintAsync(IAsyncEnumerable<RangeResponse> answer)
    {
        await using var parts = answer.GetAsyncEnumerator();
        await parts.MoveNextAsync();
        var first = parts.Current;
        // Wait for the first pairs, so that nothing is printed if the server refuses to send them.
        if (first.Kvs.Count == 0 && await parts.MoveNextAsync())
        {
            first.Kvs.Add(parts.Current.Kvs);
            first.More = parts.Current.More;
        }

        var printer = createPrinter();
        printer.BeginGet(first.Header);
        // The progress line starts only after the first part, so that it does not draw over a pager such as less.
        Print(printer, first);
        var expected = request.Limit > 0 ? Math.Min(request.Limit, first.Count) : first.Count;
        var rest = PrintRestAsync(printer, parts, first.More);
        var more = call.Environment.PrintsToTerminal
            ? await rest
            : await call.Progress.WhileAsync(rest, () => ProgressLine.Bar(Interlocked.Read(ref _printed), expected));
        printer.EndGet(more, first.Count);
    }

    /// <summary>Returns whether the limit left keys out.</summary>
    private async Task<bool> PrintRestAsync(Printer printer, IAsyncEnumerator<RangeResponse> parts, bool more)
    {
        try
        {
            while (await parts.MoveNextAsync())
            {
                Print(printer, parts.Current);
                more = parts.Current.More;
            }
        }
        catch (GrpcException refused) when (refused.Status.Message == EtcdErrors.Compacted.Text)
        {
            throw CtlException.Failure(
                $"{EtcdErrors.Compacted.Text} while the keys were read, so the output is incomplete; try again, or read a snapshot with --snapshot"
            );
        }

        return more;
    }

    private void Print(Printer printer, RangeResponse part)
    {
        printer.GetPairs(part.Kvs);
        Interlocked.Add(ref _printed, part.Kvs.Count);
    }
}
