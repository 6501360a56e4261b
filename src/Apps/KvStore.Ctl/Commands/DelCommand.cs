using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class DelCommand
{
    public static Flag<long> BatchSizeFlag =>
        Flag.Integer(
            "--batch-size",
            "0",
            "delete a large range in batches of this many keys, which is not atomic (0: all at once)"
        );
    private static Flag<bool> FromKeyFlag =>
        Flag.Boolean("--from-key", "delete keys that are greater than or equal to the given key using byte compare");
    private static Flag<bool> PrefixFlag => Flag.Boolean("--prefix", "delete keys with matching prefix");
    private static Flag<bool> PrevKvFlag => Flag.Boolean("--prev-kv", "return deleted key-value pairs");
    private static Flag<bool> RangeFlag => Flag.Boolean("--range", "delete range of keys");

    public static CtlCommand Definition { get; } =
        new("del", "Removes the specified key or range of keys [key, range_end)", "[options] <key> [range_end]")
        {
            Flags = () => [BatchSizeFlag, FromKeyFlag, PrefixFlag, PrevKvFlag, RangeFlag],
            Run = RunAsync,
        };

    /// <summary>
    /// Builds the request. If a range end is given without `--range`, this waits first, because a mistyped key could
    /// delete far too much.
    /// </summary>
    public static DeleteRangeRequest Request(Invocation call, List<string> arguments, ParseResult flags)
    {
        if (arguments.Count is 0 or > 2)
            throw CtlException.BadArguments(
                "del command needs one argument as key and an optional argument as range_end"
            );
        var keys = KeyArguments.Of(arguments, flags.Value(PrefixFlag), flags.Value(FromKeyFlag));
        if (arguments.Count > 1 && !flags.Value(RangeFlag))
            WaitForSecondThoughts(call, arguments);
        return new DeleteRangeRequest
        {
            Key = keys.Key,
            RangeEnd = keys.RangeEnd,
            PrevKv = flags.Value(PrevKvFlag),
        };
    }

    private static async Task RunAsync(Invocation call)
    {
        var batchKeys = call.Value(BatchSizeFlag);
        if (batchKeys < 0)
            throw CtlException.BadArguments($"{BatchSizeFlag} must be 0 or more, not {batchKeys}");
        if (batchKeys > 0 && call.Value(PrevKvFlag))
            throw CtlException.Conflict($"`{BatchSizeFlag}`", "`--prev-kv`");
        var printer = call.Printer;
        var request = Request(call, call.Arguments, call.Line);
        printer.Del(
            await (batchKeys == 0 ? DeleteAtOnceAsync(call, request) : DeleteInBatchesAsync(call, request, batchKeys))
        );
    }

    private static async Task<DeleteRangeResponse> DeleteAtOnceAsync(Invocation call, DeleteRangeRequest request)
    {
        var advice = $"add {BatchSizeFlag} {BatchDeletion.UsualBatchKeys}, which is not atomic";
        try
        {
            return await call.Client.Kv.DeleteRangeAsync(request, call.Stopping);
        }
        catch (GrpcException refused) when (BatchDeletion.IsTooLarge(refused))
        {
            throw CtlException.Failure($"{ErrorText.Of(refused)}, or {advice}");
        }
        catch (GrpcException late) when (!request.RangeEnd.IsEmpty && IsUnanswered(late))
        {
            call.Errors.Write($"Warning: the keys may still be deleted. If the range is very large, {advice}\n");
            throw;
        }
    }

    private static bool IsUnanswered(GrpcException failure) =>
        failure.IsOutage() && !failure.IsLeaderless() && failure.Outcome() == FailureOutcome.Unknown;

    private static async Task<DeleteRangeResponse> DeleteInBatchesAsync(
        Invocation call,
        DeleteRangeRequest request,
        long batchKeys
    )
    {
        call.WaitAtBusyMembers();
        var deletion = new BatchDeletion(call.Client, request.Key, request.RangeEnd, batchKeys);
        var batches = StepTimeout.ApplyAsync(call, deletion.RunAsync(), Timeout.InfiniteTimeSpan);
        try
        {
            var header = await call.Progress.WhileAsync(batches.LastAsync().AsTask(), () =>
                ProgressLine.Bar(deletion.Deleted, deletion.Expected)
            );
            return new DeleteRangeResponse { Header = header, Deleted = deletion.Deleted };
        }
        catch (Exception) when (deletion.Deleted > 0)
        {
            call.Errors.Write(
                $"at least {deletion.Deleted} keys were deleted; run the command again to delete the rest\n"
            );
            throw;
        }
    }

    private static void WaitForSecondThoughts(Invocation call, List<string> arguments)
    {
        call.Errors.Write(
            $"Warning: Keys between {GoText.Quote(arguments[0])} and {GoText.Quote(arguments[1])} will be deleted. Please interrupt the command within next 2 seconds to cancel. "
                + "You can provide `--range` flag to avoid the delay.\n"
        );
        call.Errors.Flush();
        call.Stopping.WaitHandle.WaitOne(TimeSpan.FromSeconds(2));
        call.Stopping.ThrowIfCancellationRequested();
    }
}
