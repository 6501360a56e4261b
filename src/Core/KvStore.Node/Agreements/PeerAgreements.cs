using System.Collections.Immutable;
using System.Linq;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The last verdict on this member's data and each voter's. A verdict outlasts the process, because a member may lose
/// its store before it can compare again (DAMAGE-5). One thread at a time records, and any thread reads.
/// </summary>
/// <param name="file">Null for a member that keeps nothing on disk.</param>
public sealed class PeerAgreements(AgreementFile? file)
{
    private volatile ImmutableDictionary<MemberId, DigestVerdict> _verdicts = file?.Read() ?? [];

    public IReadOnlyDictionary<MemberId, DigestVerdict> Verdicts => _verdicts;

    /// <summary>False while the file lacks a change. The next <see cref="Record"/> writes it again.</summary>
    public bool IsSaved { get; private set; } = true;

    public Agreement With(MemberId peer) =>
        _verdicts.TryGetValue(peer, out var verdict) ? verdict.Agreement : Agreement.Unknown;

    /// <summary>Waits for the disk if the agreement with the voter has changed.</summary>
    /// <param name="voter">The voter that was compared.</param>
    /// <param name="verdict">The result.</param>
    /// <param name="removed">The members that have left the cluster, whose verdicts are dropped.</param>
    public void Record(MemberId voter, DigestVerdict verdict, IEnumerable<MemberId> removed)
    {
        var last = _verdicts.GetValueOrDefault(voter);
        // With a lagging member, the common entry may be from before the difference began.
        if (last.Differs && !verdict.Differs && verdict.Index < last.Index)
            return;
        var isChanged = With(voter) != verdict.Agreement;
        var verdicts = _verdicts.RemoveRange(removed);
        // A new difference may be this member's own, so each earlier agreement must be seen again.
        if (isChanged && verdict.Differs)
            verdicts = verdicts.RemoveRange(verdicts.Keys.Where(peer => With(peer) == Agreement.Agrees));
        _verdicts = verdicts.SetItem(voter, verdict);
        if (file is not null && (isChanged || !IsSaved))
            IsSaved = file.TryWrite(_verdicts);
    }
}
