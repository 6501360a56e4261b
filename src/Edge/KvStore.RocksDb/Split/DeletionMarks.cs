using System.Collections.Immutable;

namespace KvStore.RocksDb;

/// <summary>
/// The revisions that are deleted, but whose values may still be in a file. The set is immutable, so that a scan keeps
/// the marks of the moment at which it began.
/// </summary>
/// <param name="words">The words that have a mark, in the order of their groups.</param>
internal sealed class DeletionMarks(ImmutableList<MarkWord> words)
{
    private static readonly ByGroup _byGroup = new();

    public static DeletionMarks None { get; } = new([]);

    public int WordCount => words.Count;

    public bool Contains(ReadOnlySpan<byte> key)
    {
        if (words.IsEmpty || !RevisionKey.TryRead(key, out var revision))
            return false;
        var mark = MarkWord.Of(revision);
        return (BitsOf(mark.Group) & mark.Bits) != 0;
    }

    public ulong BitsOf(UInt128 group)
    {
        var index = IndexOf(group);
        return index < 0 ? 0 : words[index].Bits;
    }

    /// <summary>The marks of the revisions in [first, last].</summary>
    public IEnumerable<MarkWord> Within(UInt128 first, UInt128 last)
    {
        var (lowest, highest) = MarkWord.GroupsOf(first, last);
        var found = IndexOf(lowest);
        for (var index = found < 0 ? ~found : found; index < words.Count; index++)
        {
            var word = words[index].Within(first, last);
            if (word.Group > highest)
                yield break;
            if (word.Bits != 0)
                yield return word;
        }
    }

    /// <summary>Replaces the bits of some groups.</summary>
    public DeletionMarks With(Dictionary<UInt128, ulong> bitsByGroup)
    {
        var changed = words.ToBuilder();
        foreach (var (group, bits) in bitsByGroup)
        {
            var word = new MarkWord(group, bits);
            var index = changed.BinarySearch(word, _byGroup);
            if (index >= 0 && bits == 0)
                changed.RemoveAt(index);
            else if (index >= 0)
                changed[index] = word;
            else if (bits != 0)
                changed.Insert(~index, word);
        }

        return new DeletionMarks(changed.ToImmutable());
    }

    private int IndexOf(UInt128 group) => words.BinarySearch(new MarkWord(group, 0), _byGroup);

    private sealed class ByGroup : IComparer<MarkWord>
    {
        public int Compare(MarkWord x, MarkWord y) => x.Group.CompareTo(y.Group);
    }
}
