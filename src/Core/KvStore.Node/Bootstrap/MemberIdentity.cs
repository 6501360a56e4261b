using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Computes the ids of members and clusters like etcd (membership/member.go): the first eight bytes, big-endian, of a
/// SHA-1 hash. Security does not depend on it, but every member must get the same id.
/// </summary>
public static class MemberIdentity
{
    /// <summary>The id of a founding member: a hash of its sorted peer URLs and the cluster's token.</summary>
    public static MemberId OfFounder(IReadOnlyList<string> peerUrls, string token) => Of(peerUrls, token);

    /// <summary>
    /// The id of a member that is added to a running cluster: a hash of its sorted peer URLs and a random number. So a
    /// member that is added again gets a new id (C2). etcd takes the time in seconds instead, which can repeat (R18).
    /// </summary>
    public static MemberId OfAdded(IReadOnlyList<string> peerUrls, ulong drawn) =>
        Of(peerUrls, drawn.ToString(CultureInfo.InvariantCulture));

    public static ClusterId OfCluster(IEnumerable<MemberId> founders)
    {
        var ordered = new SortedSet<MemberId>(founders);
        var bytes = new byte[ordered.Count * sizeof(ulong)];
        var at = 0;
        foreach (var member in ordered)
        {
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(at), member.Value);
            at += sizeof(ulong);
        }

        return new ClusterId(FirstEightBytes(bytes));
    }

    public static IReadOnlyList<string> Ordered(IReadOnlyList<string> urls)
    {
        string[] ordered = [.. urls];
        Array.Sort(ordered, StringComparer.Ordinal);
        return ordered;
    }

    private static MemberId Of(IReadOnlyList<string> peerUrls, string suffix) =>
        new(FirstEightBytes(Encoding.UTF8.GetBytes(string.Concat(Ordered(peerUrls)) + suffix)));

    private static ulong FirstEightBytes(byte[] bytes)
    {
        Span<byte> hash = stackalloc byte[SHA1.HashSizeInBytes];
#pragma warning disable CA5350 // Not for security; the id must be the same as in etcd.
        SHA1.HashData(bytes, hash);
#pragma warning restore CA5350
        return BinaryPrimitives.ReadUInt64BigEndian(hash);
    }
}
