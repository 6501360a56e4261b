using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Reads compares, success requests and failure requests from standard input. An empty line ends each part.
/// </summary>
internal static class TxnCommand
{
    /// <summary>How far to look for text after the transaction, because empty lines may never end.</summary>
    private const int TrailingBytesMax = 4096;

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
        Read(call, "compares:", request.Compare, line => TxnCompare.Parse(call, line), ref bytes);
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
        var answer = await call.Client.Kv.TxnAsync(request, call.Stopping);
        // Before the answer is printed, because a script may send its next transaction as soon as it has the answer.
        WarnOfTrailingInput(call);
        call.Printer.Txn(answer);
    }

    /// <summary>Reads only the input that has arrived, because its writer may keep the pipe open.</summary>
    private static void WarnOfTrailingInput(Invocation call)
    {
        if (!call.Environment.TryStopWaitingForInput())
            return;
        var trailing = new char[TrailingBytesMax];
        int length;
        try
        {
            length = call.Input.ReadBlock(trailing);
        }
        catch (Exception failed) when (failed is IOException or OperationCanceledException)
        {
            // The transaction has run, so the command must not fail.
            return;
        }

        if (GoText.Trim(new string(trailing, 0, length)) is { Length: > 0 } ignored)
            IgnoredInput.Warn(
                call,
                "ignoring the input after the third empty line, which ends the transaction",
                ignored
            );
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
            // As in etcdctl, the input must not end early. It may have been cut off, so nothing of it runs.
            if (!GoLines.TryRead(call.Input, call.InputLimit.BytesMax, out var line))
                throw EndedEarly(call, prompt.TrimEnd(':'), hasInput: bytes > 0 || line.Length > 0);
            if (GoText.Trim(line) is not { Length: > 0 } text)
                return;
            call.InputLimit.CheckSize(bytes);
            parts.Add(parse(text));
            bytes += CodedOutputStream.ComputeMessageSize(parts[^1]);
        }
    }

    /// <summary>etcdctl's error is only "EOF", so the cause goes into a line before it.</summary>
    private static CtlException EndedEarly(Invocation call, string part, bool hasInput)
    {
        const string Cause = "nothing was done, because an empty line is missing; end each of the three lists with one";
        if (hasInput)
            call.Errors.Write(WarningLine.Of(Cause, "unended-list", part));
        return new CtlException(ExitCode.InvalidInput, "EOF")
        {
            Hint = "End the comparisons, the requests for success and those for failure with an empty line each.",
        };
    }

    private static RequestOp Operation(Command operations, string line, Invocation call)
    {
        var words = IgnoredInput.SplitAndWarn(call, line);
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
        // `del` refuses further arguments itself.
        if (parsed.CommandResult.Command != DelCommand.Definition)
            IgnoredInput.WarnOfArguments(call, arguments, used: 2);
        if (parsed.CommandResult.Command == PutCommand.Definition)
            return new RequestOp { RequestPut = PutCommand.Request(arguments, parsed, static () => ByteString.Empty) };
        return parsed.CommandResult.Command == GetCommand.Definition
            ? new RequestOp { RequestRange = GetCommand.Request(arguments, parsed) }
            : new RequestOp { RequestDeleteRange = DelCommand.Request(call, arguments, parsed) };
    }

    private static CtlException InvalidOperation(string text) =>
        new(ExitCode.InvalidInput, text) { Hint = "A request is a put, get or del, such as: put key value" };
}
