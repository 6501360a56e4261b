using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class GetCommand
{
    private static Flag<bool> CountOnlyFlag => Flag.Boolean("--count-only", "Get only the count");
    private static Flag<bool> FromKeyFlag =>
        Flag.Boolean("--from-key", "Get keys that are greater than or equal to the given key using byte compare");
    private static Flag<bool> KeysOnlyFlag => Flag.Boolean("--keys-only", "Get only the keys");
    private static Flag<long> LimitFlag => Flag.Integer("--limit", "0", "Maximum number of results");
    private static Flag<long> MaxCreateRevFlag => Flag.Integer("--max-create-rev", "0", "Maximum create revision");
    private static Flag<long> MaxModRevFlag => Flag.Integer("--max-mod-rev", "0", "Maximum modification revision");
    private static Flag<long> MinCreateRevFlag => Flag.Integer("--min-create-rev", "0", "Minimum create revision");
    private static Flag<long> MinModRevFlag => Flag.Integer("--min-mod-rev", "0", "Minimum modification revision");
    private static Flag<string> OrderFlag =>
        Flag.Text(
            "--order",
            "",
            "Order of results; ASCEND or DESCEND (ASCEND by default)",
            values: ["ASCEND", "DESCEND"]
        );
    private static Flag<bool> PrefixFlag => Flag.Boolean("--prefix", "Get keys with matching prefix");
    private static Flag<long> RevFlag => Flag.Integer("--rev", "0", "Specify the kv revision");
    private static Flag<string> SortByFlag =>
        Flag.Text(
            "--sort-by",
            "",
            "Sort target; CREATE, KEY, MODIFY, VALUE, or VERSION",
            values: ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"]
        );
    private static Flag<bool> StreamFlag => Flag.Boolean("--stream", "Use the RangeStream RPC");

    public static CtlCommand Definition { get; } =
        new("get", "Gets the key or a range of keys", "[options] <key> [range_end]")
        {
            Flags = () =>
                [
                    Consistency.Flag,
                    CountOnlyFlag,
                    FromKeyFlag,
                    KeysOnlyFlag,
                    LimitFlag,
                    MaxCreateRevFlag,
                    MaxModRevFlag,
                    MinCreateRevFlag,
                    MinModRevFlag,
                    OrderFlag,
                    PrefixFlag,
                    DecodingPrinter.ValueOnlyFlag,
                    RevFlag,
                    .. OwnFlags,
                    SortByFlag,
                    StreamFlag,
                ],
            FileFlags = () => [SnapshotRange.FileFlag],
            Effect = Effect.Reads,
            Run = RunAsync,
        };

    /// <summary>Flags that have no meaning for a `get` within a transaction.</summary>
    public static IReadOnlyList<Flag> OwnFlags => [.. ValueDisplay.Flags, .. SnapshotRange.Flags];

    public static RangeRequest Request(List<string> arguments, ParseResult flags)
    {
        if (arguments.Count == 0)
            throw CtlException.BadArguments(
                "get command needs one argument as key and an optional argument as range_end"
            );
        if (flags.Value(KeysOnlyFlag) && flags.Value(CountOnlyFlag))
            throw CtlException.Conflict("`--keys-only`", "`--count-only`");
        var keys = KeyArguments.Of(arguments, flags.Value(PrefixFlag), flags.Value(FromKeyFlag));
        var (order, target) = Sorting(flags);
        return new RangeRequest
        {
            Key = keys.Key,
            RangeEnd = keys.RangeEnd,
            Serializable = Consistency.IsSerializable(flags),
            Limit = flags.Value(LimitFlag),
            Revision = flags.Value(RevFlag),
            SortOrder = order,
            SortTarget = target,
            KeysOnly = flags.Value(KeysOnlyFlag),
            CountOnly = flags.Value(CountOnlyFlag),
            MinCreateRevision = flags.Value(MinCreateRevFlag),
            MaxCreateRevision = flags.Value(MaxCreateRevFlag),
            MinModRevision = flags.Value(MinModRevFlag),
            MaxModRevision = flags.Value(MaxModRevFlag),
        };
    }

    private static async Task RunAsync(Invocation call)
    {
        var request = Request(call.Arguments, call.Line);
        IgnoredInput.WarnOfArguments(call, call.Arguments, used: 2);
        if (call.IsGiven(SnapshotRange.FileFlag))
        {
            SnapshotRange.Print(call, request, PrinterFor(call, request));
            return;
        }

        if (call.Value(SnapshotRange.SkipHashCheckFlag))
            throw CtlException.BadArguments("--skip-hash-check needs --snapshot");
        var isStreamed = call.Value(StreamFlag);
        var hasManyPairs = !request.RangeEnd.IsEmpty && !request.CountOnly;
        if (hasManyPairs && (isStreamed || IsInKeyOrder(request) || SortsLocally(call, request)))
        {
            var parts = HeldPages.ReadAsync(
                call,
                request,
                read => isStreamed ? Stream(call, read) : Pages(call, read),
                mayReadWhole: true
            );
            if (!IsInKeyOrder(request))
                parts = SortedPages.ReadAsync(call, request, parts);
            await new RangePrinting(call, request, () => PrinterFor(call, request)).PrintAsync(parts);
            return;
        }

        var answer =
            isStreamed ? await JoinedAsync(call, request)
            : hasManyPairs ? await SortedAsync(call, request)
            : await call.Client.Kv.RangeAsync(request, call.Stopping);
        PrinterFor(call, request).Get(answer);
    }

    private static bool IsInKeyOrder(RangeRequest request) =>
        request is { SortTarget: RangeRequest.Types.SortTarget.Key, SortOrder: RangeRequest.Types.SortOrder.None };

    /// <summary>
    /// Whether kvctl sorts the range itself, because the server's single answer may not fit into memory. The server
    /// still sorts if that saves sending the pairs beyond a limit, or values that are not printed.
    /// </summary>
    private static bool SortsLocally(Invocation call, RangeRequest request) =>
        call.Environment.SortSpace.IsMemoryScarce
        && request is { Limit: <= 0 } and not { KeysOnly: true, SortTarget: RangeRequest.Types.SortTarget.Value };

    private static Printer PrinterFor(Invocation call, RangeRequest request) =>
        request.CountOnly && call.Printer is not FieldsPrinter
            ? throw CtlException.BadArguments("--count-only is only for `--write-out=fields`")
            : DecodingPrinter.ForGet(call, request.KeysOnly);

    private static IAsyncEnumerable<RangeResponse> Pages(Invocation call, RangeRequest request)
    {
        // Each page begins after the last key of the page before, so pages must be in key order.
        request.SortTarget = RangeRequest.Types.SortTarget.Key;
        request.SortOrder = RangeRequest.Types.SortOrder.None;
        var sizes = call.Environment.SortSpace.IsMemoryScarce ? PageSizes.Small : PageSizes.Large;
        var pages = call.Pages(sizes).ReadAsync(request, pinsRevision: true);
        return StepTimeout.ApplyAsync(call, pages, Timeout.InfiniteTimeSpan);
    }

    private static IAsyncEnumerable<RangeResponse> Stream(Invocation call, RangeRequest request) =>
        StepTimeout.ApplyAsync(
            call,
            CountAndChunksAsync(call.Client, request.Clone()),
            GlobalFlags.CommandTimeout(call.Line)
        );

    /// <summary>
    /// RangeStream sends its header in the last chunk, but the output begins with the header. So this first counts the
    /// keys to get a header, and then streams the range at that header's revision.
    /// </summary>
    private static async IAsyncEnumerable<RangeResponse> CountAndChunksAsync(
        KvClient client,
        RangeRequest request,
        [EnumeratorCancellation] CancellationToken stopping = default
    )
    {
        var count = new RangeRequest
        {
            Key = request.Key,
            RangeEnd = request.RangeEnd,
            Revision = request.Revision,
            Serializable = request.Serializable,
            CountOnly = true,
        };
        var counted = await client.Kv.RangeAsync(count, stopping);
        if (request.Revision <= 0)
            request.Revision = counted.Header.Revision;
        yield return counted;
        while (true)
        {
            await using var chunks = client.Kv.RangeStreamAsync(request, stopping).GetAsyncEnumerator(stopping);
            bool hasChunk;
            try
            {
                hasChunk = await chunks.MoveNextAsync();
            }
            catch (GrpcException refused) when (KeyPages.IsMemberBehind(request, refused))
            {
                request.Serializable = false;
                continue;
            }

            for (; hasChunk; hasChunk = await chunks.MoveNextAsync())
            {
                // The header of the stream may have a later revision than the pairs.
                chunks.Current.Header = null;
                yield return chunks.Current;
            }

            yield break;
        }
    }

    /// <summary>Lets the server sort the range. It answers in one message.</summary>
    private static Task<RangeResponse> SortedAsync(Invocation call, RangeRequest request) =>
        new LongCall(call.Client) { NeedsLeader = !request.Serializable }.RunAsync(call, "sorting", (sender, ending) =>
            sender.Kv.RangeAsync(request, ending)
        );

    private static async Task<RangeResponse> JoinedAsync(Invocation call, RangeRequest request)
    {
        var whole = new RangeResponse();
        await foreach (var part in Stream(call, request))
            whole.MergeFrom(part);
        return whole;
    }

    private static (RangeRequest.Types.SortOrder Order, RangeRequest.Types.SortTarget Target) Sorting(ParseResult flags)
    {
        var order = flags.Value(OrderFlag).ToUpperInvariant() switch
        {
            "" => RangeRequest.Types.SortOrder.None,
            "ASCEND" => RangeRequest.Types.SortOrder.Ascend,
            "DESCEND" => RangeRequest.Types.SortOrder.Descend,
            _ => throw new CtlException(ExitCode.BadFeature, $"bad sort order {flags.Value(OrderFlag)}"),
        };
        var target = flags.Value(SortByFlag).ToUpperInvariant() switch
        {
            "" or "KEY" => RangeRequest.Types.SortTarget.Key,
            "CREATE" => RangeRequest.Types.SortTarget.Create,
            "MODIFY" => RangeRequest.Types.SortTarget.Mod,
            "VALUE" => RangeRequest.Types.SortTarget.Value,
            "VERSION" => RangeRequest.Types.SortTarget.Version,
            _ => throw new CtlException(ExitCode.BadFeature, $"bad sort target {flags.Value(SortByFlag)}"),
        };
        // Omit ascending order by key: the store already has it, and the server would sort again.
        return order == RangeRequest.Types.SortOrder.Ascend && target == RangeRequest.Types.SortTarget.Key
            ? (RangeRequest.Types.SortOrder.None, target)
            : (order, target);
    }
}
