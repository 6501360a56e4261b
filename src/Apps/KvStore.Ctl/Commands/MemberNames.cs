using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Finds the member that an argument means by its ID or name. Arguments have one char per byte.</summary>
internal static class MemberNames
{
    /// <summary>
    /// The longest hexadecimal word that may be a name: Docker's host names have 12 digits. A longer word is an ID, as
    /// in etcdctl, so that a repeated removal never hits a member that is named after its predecessor.
    /// </summary>
    private const int NameDigitsMax = 12;

    /// <summary>
    /// Returns the ID that a word means. A hexadecimal word that matches no member is returned as an ID, for the server
    /// to refuse. For any other such word, `errorOf` turns Go's parse error into the text of etcdctl's command.
    /// </summary>
    public static async Task<ulong> IdOfAsync(Invocation call, string word, Func<string, string> errorOf)
    {
        var isHex = GoNumbers.TryParseHexUInt64(word, out var id, out var error);
        if (isHex && word.Length > NameDigitsMax)
            return id;
        string cause;
        try
        {
            var listed = await call.Client.Cluster.ListAsync(new() { Linearizable = true }, call.Stopping);
            if (Find(listed.Members, word) is { } member)
                return member.ID;
            cause = "no member has this name; `kvctl member list` shows the names, and IDs for unstarted members";
        }
        catch (GrpcException failed) when (!failed.IsOfLogIn && !call.Stopping.IsCancellationRequested)
        {
            // Without a majority, a right name must fail as its ID does, and not as a bad argument.
            if (!isHex && ConnectionFailure.Of(failed) is null && await IsKnownLocallyAsync(call, word))
                throw;
            cause = $"cannot look up this name: {MemberReading.Words(failed)}";
        }

        if (isHex)
            return id;
        call.Errors.Write(WarningLine.Of(cause, "name", GoText.ToShown(word)));
        throw CtlException.BadArguments(errorOf(error));
    }

    /// <summary>The member with this ID or name, or null. Throws if the word fits several members.</summary>
    public static Member? Find(IEnumerable<Member> members, string word)
    {
        var isHex = GoNumbers.TryParseHexUInt64(word, out var id, out _);
        // A member has no name until it has started.
        bool IsNamed(Member member) => word.Length > 0 && GoText.Of(member.Name) == word;
        var fitting = members.Where(member => IsNamed(member) || (isHex && member.ID == id)).ToList();
        if (fitting.Count < 2)
            return fitting.FirstOrDefault();
        var ids = string.Join(" or ", fitting.Select(static member => $"{member.ID:x16}"));
        throw CtlException.BadArguments($"several members have the name {word}; use the ID: {ids}");
    }

    /// <summary>
    /// Whether the answering member knows this name. Its list needs no majority, but may be out of date.
    /// </summary>
    private static async Task<bool> IsKnownLocallyAsync(Invocation call, string word)
    {
        var (listed, _) = await MemberVisit.TryAsync(call.Client.Cluster.ListAsync(new(), call.Stopping));
        return listed is not null && Find(listed.Members, word) is not null;
    }
}
