using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.Ctl;

/// <summary>`kvctl limit`: quotas and rate limits per key prefix, which etcd lacks.</summary>
internal static class LimitCommands
{
    private static Flag<long> BytesFlag =>
        Flag.SizeLimit(
            "--bytes",
            "Maximum size of the keys and their latest values, such as 512MB or 2GiB (0: unlimited)"
        );
    private static Flag<long> BytesPerSecondFlag =>
        Flag.SizeLimit(
            "--bytes-per-second",
            "Maximum size of the keys and values that are put per second on each member, such as 1MB (0: unlimited)"
        );
    private static Flag<long> KeysFlag => Flag.CountLimit("--keys", "Maximum number of keys (0: unlimited)");
    private static Flag<long> WritesPerSecondFlag =>
        Flag.CountLimit("--writes-per-second", "Maximum number of puts per second on each member (0: unlimited)");

    public static CommandGroup Group { get; } =
        new("limit", "Limits the keys, bytes and writes of prefixes (KvStore only)")
        {
            new CtlCommand("list", "Lists all limits and how much of them is used")
            {
                Example = "-w table",
                Effect = Effect.Reads,
                Run = ListAsync,
            },
            new CtlCommand("remove", "Removes the limit of a prefix", "<prefix>")
            {
                Example = "/app/",
                Formats = Formats.All,
                Run = RemoveAsync,
            },
            new CtlCommand("set", "Sets the limit of a prefix; figures without a flag stay as they are", "<prefix>")
            {
                Example = "/app/ --keys 100000 --bytes 512MB",
                Flags = () => [BytesFlag, BytesPerSecondFlag, KeysFlag, WritesPerSecondFlag],
                Formats = Formats.All,
                Run = SetAsync,
            },
        };

    private static async Task SetAsync(Invocation call)
    {
        var prefix = ArgumentOf(call);
        var request = new LimitSetRequest();
        if (call.IsGiven(KeysFlag))
            request.Keys = call.Value(KeysFlag);
        if (call.IsGiven(BytesFlag))
            request.Bytes = call.Value(BytesFlag);
        if (call.IsGiven(WritesPerSecondFlag))
            request.WritesPerSecond = call.Value(WritesPerSecondFlag);
        if (call.IsGiven(BytesPerSecondFlag))
            request.BytesPerSecond = call.Value(BytesPerSecondFlag);
        if (!request.HasKeys && !request.HasBytes && !request.HasWritesPerSecond && !request.HasBytesPerSecond)
            throw CtlException.BadArguments(
                "limit set command needs --keys, --bytes, --writes-per-second or --bytes-per-second"
            );
        var printer = call.Printer;
        request.Prefix = await PrefixOfAsync(call, prefix);
        var answer = await ExplainedAsync(call.Client.Limits.SetAsync(request, call.Stopping));
        printer.Limits(answer, [answer.Use]);
    }

    private static async Task RemoveAsync(Invocation call)
    {
        var request = new LimitRemoveRequest { Prefix = await PrefixOfAsync(call, ArgumentOf(call)) };
        // The table format cannot print a confirmation, and must not fail the command after the limit is removed.
        var printer = call.Printer is TablePrinter ? new SimplePrinter(hex: false, call.Output) : call.Printer;
        var answer = await ExplainedAsync(call.Client.Limits.RemoveAsync(request, call.Stopping));
        printer.Confirm(answer, $"Limit of {LimitRows.Shown(request.Prefix)} removed");
    }

    private static async Task ListAsync(Invocation call)
    {
        call.RequireArguments(0, "limit list command accepts no arguments");
        var answer = await ExplainedAsync(call.Client.Limits.ListAsync(call.Stopping));
        call.Printer.Limits(answer, answer.Limits);
    }

    /// <summary>
    /// The prefix that an argument means. `limit list` shows prefixes quoted and escaped, so that form of an existing
    /// limit's prefix means that limit, with or without the quotation marks. A limit on the literal bytes comes first.
    /// </summary>
    private static async Task<ByteString> PrefixOfAsync(Invocation call, string argument)
    {
        var literal = GoText.ToBytes(argument);
        if (!argument.AsSpan().ContainsAny('\\', '"'))
            return literal;
        var listed = await ExplainedAsync(call.Client.Limits.ListAsync(call.Stopping));
        var prefixes = listed.Limits.Select(static use => use.Limit.Prefix).ToList();
        if (prefixes.Contains(literal))
            return literal;
        string[] forms = [argument, $"\"{argument}\""];
        return prefixes.Find(prefix => forms.Contains(LimitRows.Shown(prefix))) ?? literal;
    }

    private static string ArgumentOf(Invocation call) =>
        call.Arguments is [var prefix]
            ? prefix
            : throw CtlException.BadArguments($"limit {call.Command.Name} command needs one prefix as its argument");

    private static async Task<T> ExplainedAsync<T>(Task<T> answer)
    {
        try
        {
            return await answer;
        }
        catch (GrpcException unknown) when (unknown.Code == StatusCode.Unimplemented)
        {
            throw CtlException.Failure("this server does not support limits: it is etcd");
        }
        catch (GrpcException refused) when (refused.Status.Message.StartsWith("kvstore: ", StringComparison.Ordinal))
        {
            throw CtlException.Failure(GoText.Of(refused.Status.Message));
        }
    }
}
