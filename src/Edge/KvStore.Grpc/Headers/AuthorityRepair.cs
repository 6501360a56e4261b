using System.ComponentModel;
using System.Text;

namespace KvStore.Grpc;

/// <summary>
/// Corrects the invalid `:authority` that some real clients send: etcd 3.4's put the whole endpoint into it for some
/// calls (`http://10.0.0.1:2379`), and Go's include an IPv6 zone. Go's server accepts both, but Kestrel would refuse
/// them. KvStore's server accepts any authority without this class, which stays because it is part of the released API.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class AuthorityRepair
{
    private const string Scheme = "http://";

    /// <summary>Index of `:authority` in the static table (RFC 7541, appendix A).</summary>
    private const int AuthorityIndex = 1;

    /// <summary>
    /// Removes the scheme and the zone from the authority in a header block. Null if there is nothing to correct. If
    /// the client adds the header to its dynamic table, the corrected value is added, so later references to it are
    /// correct, too.
    /// </summary>
    public static byte[]? Mend(ReadOnlySpan<byte> block)
    {
        var at = 0;
        while (at < block.Length)
        {
            if (!TryReadField(block, at, out var field))
                return null;
            if (field.NameIndex == AuthorityIndex && Authority(block[field.Value], field.IsCoded) is { } text)
            {
                var valid = WithoutZone(
                    text.StartsWith(Scheme, StringComparison.Ordinal) && text.Length > Scheme.Length
                        ? text[Scheme.Length..]
                        : text
                );
                return valid == text ? null : Replace(block, at, field, valid);
            }

            at = field.End;
        }

        return null;
    }

    private static string WithoutZone(string authority) =>
        authority.StartsWith('[')
        && authority.IndexOf('%', StringComparison.Ordinal) is > 0 and var zone
        && authority.IndexOf(']', zone) is > 0 and var end
            ? authority.Remove(zone, end - zone)
            : authority;

    private static string? Authority(ReadOnlySpan<byte> value, bool isCoded) =>
        isCoded ? AuthorityHuffman.Decode(value) : Encoding.Latin1.GetString(value);

    private static byte[]? Replace(ReadOnlySpan<byte> block, int at, in Field field, string authority)
    {
        // Corrects only an authority whose length fits into one byte. Real endpoints are shorter.
        if (authority.Length >= 127)
            return null;
        byte[] value = [(byte)authority.Length, .. Encoding.Latin1.GetBytes(authority)];
        return [.. block[..field.ValueStart], .. value, .. block[field.End..]];
    }

    // RFC 7541, section 6.
    private static bool TryReadField(ReadOnlySpan<byte> block, int at, out Field field)
    {
        field = default;
        var first = block[at];
        var prefix = first switch
        {
            >= 0x80 => 7,
            >= 0x40 => 6,
            >= 0x20 => 5,
            _ => 4,
        };
        if (!TryReadNumber(block, ref at, prefix, out var index))
            return false;
        if (prefix is 7 or 5)
        {
            field = new Field(0, at, default, IsCoded: false, at);
            return true;
        }

        if (index == 0 && !TryReadText(block, ref at, out _, out _))
            return false;
        var valueStart = at;
        if (!TryReadText(block, ref at, out var value, out var isCoded))
            return false;
        field = new Field(index, valueStart, value, isCoded, at);
        return true;
    }

    private static bool TryReadText(ReadOnlySpan<byte> block, ref int at, out Range text, out bool isCoded)
    {
        text = default;
        isCoded = at < block.Length && block[at] >= 0x80;
        if (!TryReadNumber(block, ref at, 7, out var length) || length > block.Length - at)
            return false;
        text = at..(at + length);
        at += length;
        return true;
    }

    // Reads an HPACK integer (RFC 7541, section 5.1). In a header block that fits into one frame, no integer needs more
    // than three bytes.
    private static bool TryReadNumber(ReadOnlySpan<byte> block, ref int at, int prefix, out int number)
    {
        number = 0;
        if (at >= block.Length)
            return false;
        var max = (1 << prefix) - 1;
        number = block[at++] & max;
        if (number < max)
            return true;
        for (var shift = 0; shift <= 14 && at < block.Length; shift += 7)
        {
            var next = block[at++];
            number += (next & 0x7f) << shift;
            if (next < 0x80)
                return true;
        }

        return false;
    }

    private readonly record struct Field(int NameIndex, int ValueStart, Range Value, bool IsCoded, int End);
}
