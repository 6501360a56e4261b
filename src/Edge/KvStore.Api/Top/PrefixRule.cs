namespace KvStore.Api;

/// <summary>
/// Maps each key under a prefix to its report row, whose name is the key up to the depth-th delimiter after the prefix.
/// A delimiter directly after the prefix does not count, so /a/b and a/b have the same depth. A key with fewer
/// delimiters is its own row.
/// </summary>
internal sealed class PrefixRule(byte[] prefix, byte[] delimiter, int depth)
{
    public ReadOnlySpan<byte> Prefix => prefix;

    /// <summary>
    /// How many leading bytes of a key under <see cref="Prefix"/> form the name of its report row. Such a name maps to
    /// itself.
    /// </summary>
    public int NameLength(ReadOnlySpan<byte> key, out bool isKey)
    {
        key = key[..Math.Min(key.Length, TopOptions.NameBytesMax)];
        var length = prefix.Length + (key[prefix.Length..].StartsWith(delimiter) ? delimiter.Length : 0);
        for (var level = 0; level < depth; level++)
        {
            var found = key[length..].IndexOf(delimiter);
            if (found < 0)
            {
                // A name of the maximum length may be truncated, so it stands for all keys that begin with it.
                isKey = key.Length < TopOptions.NameBytesMax;
                return key.Length;
            }

            length += found + delimiter.Length;
        }

        isKey = false;
        return length;
    }
}
