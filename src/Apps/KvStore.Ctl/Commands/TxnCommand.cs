using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads compares, success requests and failure requests from standard input. An empty line ends each part.
/// </summary>
internal static class TxnCommand
{
    private static Flag<bool> InteractiveFlag =>
        Flag.Boolean("--interactive", "Input transaction in interactive mode", letter: 'i');

    public static CtlCommand Definition { get; } =
        new("txn", "Txn processes all the requests in one transaction", "[options]")
        {
            Flags = () => [InteractiveFlag],
            HasTimeout = false,
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(0, "txn command does not accept argument");
        var request = new TxnRequest();
        var operations = new Command("line")
        {
            PutCommand.Definition,
            GetCommand.Definition,
            DelCommand.Definition,
            CommandLine.Help,
        };
        var bytes = 0L;
        Read(call, "compares:", request.Compare, TxnCompare.Parse, ref bytes);
        Read(
            call,
            "success requests (get, put, del):",
            request.Success,
            line => Operation(operations, line, call),
            ref bytes
        );
        Read(
            call,
            "failure requests (get, put, del):",
            request.Failure,
            line => Operation(operations, line, call),
            ref bytes
        );
        call.MayChangeData = !KvCalls.IsReadOnly(request);
        call.Printer.Txn(await call.Client.Kv.TxnAsync(request, call.Stopping));
    }

    private static void Read<T>(Invocation call, string prompt, IList<T> parts, Func<string, T> parse, ref long bytes)
        where T : IMessage
    {
        if (call.Value(InteractiveFlag))
        {
            call.Output.Write(prompt + "\n");
            call.Output.Flush();
        }

        while (true)
        {
            // As in etcdctl, a last line without a line feed is ignored.
            if (!GoLines.TryRead(call.Input, call.InputLimit.BytesMax, out var line))
                throw new CtlException(ExitCode.InvalidInput, "EOF")
                {
                    Hint =
                        "End the comparisons, the requests for success and those for failure with an empty line each.",
                };
            if (GoText.Trim(line) is not { Length: > 0 } text)
                return;
            call.InputLimit.CheckSize(bytes);
            parts.Add(parse(text));
            bytes += CodedOutputStream.ComputeMessageSize(parts[^1]);
        }
    }

    private static RequestOp Operation(Command operations, string line, Invocation call)
    {
        var words = GoWords.Split(line);
        if (words.Count < 2)
            throw InvalidOperation($"invalid txn compare request: {line}");
        ParseResult parsed;
        try
        {
            parsed = CommandLine.Parse(operations, words);
        }
        catch (CtlException)
        {
            throw InvalidOperation($"invalid txn request: {line}");
        }

        if (parsed.CommandResult.Command == GetCommand.Definition && GetCommand.OwnFlags.Any(parsed.IsGiven))
            throw InvalidOperation($"invalid txn request: {line}");
        if (parsed.CommandResult.Command == DelCommand.Definition && parsed.IsGiven(DelCommand.BatchSizeFlag))
            throw InvalidOperation($"invalid txn request: {line}");
        var arguments = parsed.GetRequiredValue(CtlCommand.Words);
        if (parsed.CommandResult.Command == PutCommand.Definition)
            return new RequestOp { RequestPut = PutCommand.Request(arguments, parsed, static () => ByteString.Empty) };
        return parsed.CommandResult.Command == GetCommand.Definition
            ? new RequestOp { RequestRange = GetCommand.Request(arguments, parsed) }
            : new RequestOp { RequestDeleteRange = DelCommand.Request(call, arguments, parsed) };
    }

    private static CtlException InvalidOperation(string text) =>
        new(ExitCode.InvalidInput, text) { Hint = "A request is a put, get or del, such as: put key value" };
}

/// <summary>Parses a txn comparison of the form `target("key") op "value"`.</summary>
internal static class TxnCompare
{
    public static Compare Parse(string line)
    {
        var open = line.IndexOf('(', StringComparison.Ordinal);
        if (open < 0)
            throw Malformed(line);
        var target = line[..open];
        var rest = line[(open + 1)..];
        if (!TryTakeParts(rest, out var key, out var operation, out var value))
            throw Malformed($"{line}; got {target}({GoText.Quote(key)}) {operation} {GoText.Quote(value)}");
        var compare = new Compare { Key = GoText.ToBytes(key) };
        SetTarget(compare, target, value, line);
        compare.Result = operation switch
        {
            "=" => Compare.Types.CompareResult.Equal,
            "!=" => Compare.Types.CompareResult.NotEqual,
            ">" => Compare.Types.CompareResult.Greater,
            "<" => Compare.Types.CompareResult.Less,
            // An unknown operator, on which etcdctl crashes.
            _ => throw Invalid(line),
        };
        return compare;
    }

    /// <summary>Go's fmt.Sscanf with `%q) %s %q`.</summary>
    private static bool TryTakeParts(string rest, out string key, out string operation, out string value)
    {
        operation = "";
        value = "";
        rest = rest.TrimStart(' ', '\t');
        if (!GoUnquote.TryTake(ref rest, out key) || !rest.StartsWith(')'))
            return false;
        rest = rest[1..].TrimStart(' ', '\t');
        var end = rest.IndexOfAny([' ', '\t']);
        operation = end < 0 ? rest : rest[..end];
        rest = end < 0 ? "" : rest[end..].TrimStart(' ', '\t');
        return GoUnquote.TryTake(ref rest, out value);
    }

    private static void SetTarget(Compare compare, string target, string value, string line)
    {
        switch (target)
        {
            case "ver" or "version":
                compare.Target = Compare.Types.CompareTarget.Version;
                compare.Version = Number(value, line);
                break;
            case "c" or "create":
                compare.Target = Compare.Types.CompareTarget.Create;
                compare.CreateRevision = Number(value, line);
                break;
            case "m" or "mod":
                compare.Target = Compare.Types.CompareTarget.Mod;
                compare.ModRevision = Number(value, line);
                break;
            case "val" or "value":
                compare.Target = Compare.Types.CompareTarget.Value;
                compare.Value = GoText.ToBytes(value);
                break;
            case "lease":
                compare.Target = Compare.Types.CompareTarget.Lease;
                compare.Lease = Ids.TryParseLease(value, out var lease, out _) ? lease : throw Invalid(line);
                break;
            default:
                throw Malformed($"{line} (unknown target {target})");
        }
    }

    private static long Number(string value, string line) =>
        GoNumbers.TryParseInt64(value, 10, out var number, out _) ? number : throw Invalid(line);

    private static CtlException Invalid(string line) => Refusal($"invalid txn compare request: {line}");

    private static CtlException Malformed(string what) => Refusal($"malformed comparison: {what}");

    private static CtlException Refusal(string text) =>
        new(ExitCode.InvalidInput, text)
        {
            Hint = "Comparisons come first, such as value(\"key\") = \"text\"; an empty line ends them.",
        };
}
