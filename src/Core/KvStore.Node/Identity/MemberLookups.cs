using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>Finds members by the plain IDs that messages between peers carry.</summary>
internal static class MemberLookups
{
    public static Acquaintance? Find(this Introduction introduction, ulong member) =>
        introduction.Others.FirstOrDefault(other => other.Member == member);

    public static Acquaintance FindOrAdd(this Introduction introduction, ulong member)
    {
        if (introduction.Find(member) is { } found)
            return found;
        introduction.Others.Add(new Acquaintance { Member = member });
        return introduction.Others[^1];
    }

    public static bool HasOtherDirectoryThan(this Acquaintance? known, ulong directory) =>
        known is { Directory: not 0 } && known.Directory != directory;

    public static bool Lists(this NodeStatus status, ulong member) => status.Find(new MemberId(member)) is not null;

    public static bool ListsAsVoter(this NodeStatus status, ulong member) =>
        status.Find(new MemberId(member)) is { IsLearner: false };

    public static bool HasRemoved(this NodeStatus status, ulong member) =>
        status.RemovedMembers.Contains(new MemberId(member));

    public static int CountVoters(this NodeStatus status) => status.Members.Count(static member => !member.IsLearner);
}
