using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Node;

/// <summary>
/// The last terms of a member's committed log, oldest first, which outlast the entries (ADR 0039). All committed logs
/// of a history are prefixes of one log. So two lineages contradict each other only if the log has diverged: a majority
/// has lost committed entries, and committed others in their place. One caller at a time.
/// </summary>
internal sealed class Lineage(IList<CommittedTerm> terms)
{
    /// <summary>
    /// How many terms are kept. After more elections than this, a branch may go unnoticed. Each term adds about 30
    /// bytes to a probe.
    /// </summary>
    private const int TermsMax = 64;

    /// <summary>
    /// True if the newest term of either lineage contradicts the other lineage. Earlier terms are not compared with
    /// each other, because a snapshot may have ended a branch that nobody noticed.
    /// </summary>
    public bool HasDivergedFrom(IList<CommittedTerm> others) => EndsApart(terms, others) || EndsApart(others, terms);

    /// <summary>True if a peer's lineage begins after this one ends, so that a branch might not show.</summary>
    public bool IsForgottenBy(IList<CommittedTerm> others) =>
        terms is [.., var newest] && others is [var oldest, ..] && newest.Term < oldest.Term;

    /// <summary>Records a term of the member's own log. True if the term or its leader was unknown.</summary>
    public bool Record(CommittedTerm own)
    {
        Forget(known => Contradict(known, own));
        return Add(own);
    }

    /// <summary>
    /// Fills in from a peer's lineage who led each term, and the terms that this member skipped by a snapshot. True if
    /// any of that was new.
    /// </summary>
    public bool Learn(IList<CommittedTerm> others)
    {
        if (terms is not [.., var newest])
            return false;
        var hasLearned = false;
        foreach (var other in others)
        {
            if (other.Term <= newest.Term && !terms.Any(known => Contradict(known, other)))
                hasLearned |= Add(new CommittedTerm(other) { Last = Math.Min(other.Last, newest.Last) });
        }

        return hasLearned;
    }

    public void ForgetBeyond(LogIndex end)
    {
        Forget(known => known.First > end.Value);
        foreach (var known in terms)
            known.Last = Math.Min(known.Last, end.Value);
    }

    private static bool EndsApart(IList<CommittedTerm> lineage, IList<CommittedTerm> others) =>
        lineage is [.., var newest] && others.Any(other => Contradict(newest, other));

    /// <summary>A term has one leader, and its entries come before those of each later term.</summary>
    private static bool Contradict(CommittedTerm one, CommittedTerm other)
    {
        if (one.Term == other.Term)
            return one.LeaderRun != 0 && other.LeaderRun != 0 && one.LeaderRun != other.LeaderRun;
        return one.Term < other.Term ? one.Last >= other.First : other.Last >= one.First;
    }

    private bool Add(CommittedTerm news)
    {
        if (terms.LastOrDefault(term => term.Term == news.Term) is not { } known)
        {
            terms.Insert(terms.Count(term => term.Term < news.Term), news);
            if (terms.Count > TermsMax)
                terms.RemoveAt(0);
            return terms.Contains(news);
        }

        known.First = Math.Min(known.First, news.First);
        known.Last = Math.Max(known.Last, news.Last);
        var isLeaderNew = known.LeaderRun == 0 && news.LeaderRun != 0;
        if (isLeaderNew)
            known.LeaderRun = news.LeaderRun;
        return isLeaderNew;
    }

    private void Forget(Func<CommittedTerm, bool> isWrong)
    {
        while (terms.FirstOrDefault(isWrong) is { } wrong)
            terms.Remove(wrong);
    }
}
