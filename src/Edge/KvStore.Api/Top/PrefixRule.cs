namespace KvStore.Api;

/// <summary>
/// Gives each key below a prefix the name of its row: the key up to a number of delimiters after the prefix. A
/// delimiter directly after the prefix does not count, so that /a/b and a/b have the same depth. A key with fewer
/// delimiters is a row of its own.
/// </summary>
internal sealed class PrefixRule(byte[] prefix, byte[] delimiter, int depth)
{
    public ReadOnlySpan<byte> Prefix => prefix;

    /// <summary>
    /// The length of the name for a key that begins with <see cref="Prefix"/>. A name is its own name.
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
                // A name that may be cut stands for all keys that begin with it.
                isKey = key.Length < TopOptions.NameBytesMax;
                return key.Length;
            }

            length += found + delimiter.Length;
        }

        isKey = false;
        return length;
    }
}
