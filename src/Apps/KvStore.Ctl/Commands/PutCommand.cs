using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class PutCommand
{
    private const string WrongCount = "put command needs 1 argument and input from stdin or 2 arguments";

    private static Flag<bool> IgnoreLeaseFlag =>
        Flag.Boolean("--ignore-lease", "updates the key using its current lease");
    private static Flag<bool> IgnoreValueFlag =>
        Flag.Boolean("--ignore-value", "updates the key using its current value");
    private static Flag<string> LeaseFlag =>
        Flag.Text("--lease", "0", "lease ID (in hexadecimal) to attach to the key");
    private static Flag<bool> PrevKvFlag =>
        Flag.Boolean("--prev-kv", "return the previous key-value pair before modification");

    public static CtlCommand Definition { get; } =
        new(
            "put",
            "Puts the given key into the store",
            "[options] <key> <value> (<value> can also be given from stdin)"
        )
        {
            Flags = () => [IgnoreLeaseFlag, IgnoreValueFlag, LeaseFlag, PrevKvFlag],
            Run = RunAsync,
        };

    public static PutRequest Request(List<string> arguments, ParseResult flags, Func<ByteString> readInput)
    {
        if (arguments.Count == 0)
            throw CtlException.BadArguments(WrongCount);
        var ignoreValue = flags.Value(IgnoreValueFlag);
        if (ignoreValue && arguments.Count > 1)
            throw CtlException.BadArguments("put command needs only 1 argument when 'ignore-value' is set");
        var value =
            ignoreValue ? ByteString.Empty
            : arguments.Count > 1 ? GoText.ToBytes(arguments[1])
            : NotEmpty(readInput());
        if (!Ids.TryParseLease(flags.Value(LeaseFlag), out var lease, out var error))
            throw CtlException.BadArguments($"bad lease ID ({error}), expecting ID in Hex");
        return new PutRequest
        {
            Key = GoText.ToBytes(arguments[0]),
            Value = value,
            Lease = lease,
            PrevKv = flags.Value(PrevKvFlag),
            IgnoreValue = ignoreValue,
            IgnoreLease = flags.Value(IgnoreLeaseFlag),
        };
    }

    private static ByteString NotEmpty(ByteString input) =>
        input.IsEmpty ? throw CtlException.BadArguments(WrongCount) : input;

    private static async Task RunAsync(Invocation call)
    {
        // Create the client first: it may ask for a password, which precedes the value on standard input.
        var client = call.Client;
        var request = Request(call.Arguments, call.Line, () => call.InputLimit.ReadValue(call.Input));
        IgnoredInput.WarnOfArguments(call, call.Arguments, used: 2);
        call.Printer.Put(await client.Kv.PutAsync(request, call.Stopping));
    }
}
