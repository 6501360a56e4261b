using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Parses ids, which are hexadecimal on the command line.</summary>
internal static class Ids
{
    public static long Lease(string text) =>
        TryParseLease(text, out var id, out var error)
            ? id
            : throw CtlException.BadArguments($"bad lease ID arg ({error}), expecting ID in Hex");

    /// <summary>
    /// Parses a lease ID. A client may choose a negative ID, which etcdctl prints with a minus sign, and kvctl as its
    /// 64 bits. Both forms are accepted.
    /// </summary>
    public static bool TryParseLease(string text, out long id, out string error)
    {
        if (!GoNumbers.TryParseHexUInt64(text, out var bits, out error))
            return GoNumbers.TryParseInt64(text, 16, out id, out error);
        id = unchecked((long)bits);
        return true;
    }
}

/// <summary>Checks the required flags of a command, with cobra's error text.</summary>
internal static class Required
{
    public static void Check(Invocation call, params Flag[] flags)
    {
        var missing = flags.Where(flag => !call.IsGiven(flag)).Select(flag => GoText.Quote(flag.Name[2..])).ToList();
        if (missing.Count > 0)
            throw new CtlException(ExitCode.Error, $"required flag(s) {string.Join(", ", missing)} not set")
            {
                UsageOf = call.Command,
            };
    }
}

internal readonly record struct KeyArguments(ByteString Key, ByteString RangeEnd)
{
    public static readonly ByteString Lowest = ByteString.CopyFrom(0);

    public static KeyArguments Of(List<string> arguments, bool prefix, bool fromKey)
    {
        if (prefix && fromKey)
            throw CtlException.Conflict("`--prefix`", "`--from-key`");
        if (arguments.Count > 1 && (prefix || fromKey))
            throw CtlException.BadArguments(
                "too many arguments, only accept one argument when `--prefix` or `--from-key` is set"
            );
        return Of(
            GoText.ToBytes(arguments[0]),
            arguments.Count > 1 ? GoText.ToBytes(arguments[1]) : ByteString.Empty,
            prefix,
            fromKey
        );
    }

    /// <summary>An empty key with `--prefix` or `--from-key` means all keys.</summary>
    public static KeyArguments Of(ByteString key, ByteString end, bool prefix, bool fromKey)
    {
        if ((prefix || fromKey) && key.IsEmpty)
            return new KeyArguments(Lowest, KeyRanges.FromKey);
        if (prefix)
            return new KeyArguments(key, KeyRanges.PrefixEnd(key.Span));
        return new KeyArguments(key, fromKey ? KeyRanges.FromKey : end);
    }
}

/// <summary>The `--consistency` of a read.</summary>
internal static class Consistency
{
    public static Flag<string> Flag =>
        Ctl.Flag.Text("--consistency", "l", "Linearizable(l) or Serializable(s)", values: ["l", "s"]);

    public static bool IsSerializable(ParseResult line, ExitCode ifUnknown = ExitCode.BadFeature) =>
        line.Value(Flag) switch
        {
            "l" => false,
            "s" => true,
            var other => throw new CtlException(ifUnknown, $"unknown consistency flag {GoText.Quote(other)}"),
        };
}

/// <summary>
/// The endpoints of a command that calls each member: those of `--endpoints`, or with `--cluster` those that the
/// members advertise.
/// </summary>
internal static class MemberEndpoints
{
    public static Flag<bool> Cluster => Flag.Boolean("--cluster", "use all endpoints from the cluster member list");

    public static async Task<IReadOnlyList<string>> OfAsync(Invocation call)
    {
        if (!call.Value(Cluster))
            return call.Endpoints;
        var members = await call.Client.Cluster.ListAsync(new MemberListRequest { Linearizable = true }, call.Stopping);
        return [.. members.Members.SelectMany(member => member.ClientURLs).Select(GoText.Of)];
    }
}
