namespace KvStore.Raft;

/// <summary>
/// Majority decisions within one set of voters. An empty set agrees to everything, because it stands for the outgoing
/// voters of a membership that is not joint.
/// </summary>
internal static class Majority
{
    /// <summary>The greatest value that more than half of the voters have reached. Sorts the span.</summary>
    public static ulong Reached(Span<ulong> values)
    {
        if (values.IsEmpty)
            return ulong.MaxValue;
        InsertionSort(values);
        // The order is ascending: the voters from this position on are a majority, and all of them have at least this
        // value.
        return values[values.Length - (values.Length / 2) - 1];
    }

    public static VoteResult Tally(ReadOnlySpan<Ballot> ballots)
    {
        if (ballots.IsEmpty)
            return VoteResult.Won;
        int granted = 0,
            rejected = 0;
        foreach (var ballot in ballots)
        {
            if (ballot == Ballot.Granted)
                granted++;
            else if (ballot == Ballot.Rejected)
                rejected++;
        }

        var quorum = (ballots.Length / 2) + 1;
        if (granted >= quorum)
            return VoteResult.Won;
        return ballots.Length - rejected < quorum ? VoteResult.Lost : VoteResult.Pending;
    }

    // Insertion sort is fast here: there are three to nine voters, and the values are nearly sorted from the last call.
    private static void InsertionSort(Span<ulong> values)
    {
        for (var i = 1; i < values.Length; i++)
        {
            var value = values[i];
            var j = i;
            for (; j > 0 && values[j - 1] > value; j--)
                values[j] = values[j - 1];
            values[j] = value;
        }
    }
}

internal enum Ballot : byte
{
    Missing = 0,
    Granted = 1,
    Rejected = 2,
}

/// <summary>The decision of a joint membership: both sets of voters must agree (raft paper §6).</summary>
internal static class Joint
{
    public static ulong Reached(Span<ulong> incoming, Span<ulong> outgoing) =>
        Math.Min(Majority.Reached(incoming), Majority.Reached(outgoing));

    public static VoteResult Tally(ReadOnlySpan<Ballot> incoming, ReadOnlySpan<Ballot> outgoing)
    {
        var first = Majority.Tally(incoming);
        var second = Majority.Tally(outgoing);
        if (first == VoteResult.Lost || second == VoteResult.Lost)
            return VoteResult.Lost;
        return first == VoteResult.Won && second == VoteResult.Won ? VoteResult.Won : VoteResult.Pending;
    }
}

internal enum VoteResult
{
    Pending = 0,
    Won = 1,
    Lost = 2,
}
