using System.Collections.Immutable;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using Microsoft.Extensions.Logging;

namespace KvStore.Api;

/// <summary>
/// Compares this member's digest of what it applied with each voter's, all the time (ADR 0078). It reads no data, needs
/// no leader, and only reports: the CORRUPT alarm is left to <see cref="CorruptionCheck"/>.
/// </summary>
public sealed class DigestCheck(IKvNode node, MemberComparison comparison, TimeProvider time, ILogger logger)
{
    /// <summary>
    /// The time between comparisons. It is short enough for a scrape and the alert to follow within a minute.
    /// </summary>
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    private volatile ImmutableDictionary<MemberId, DigestVerdict> _verdicts = [];

    /// <summary>
    /// True if the voters whose digests differ from this member's are at least half of those compared.
    /// </summary>
    public bool LacksMajority
    {
        get
        {
            var verdicts = _verdicts;
            var differing = verdicts.Values.Count(static verdict => verdict.Differs);
            var agreeingWithSelf = 1 + verdicts.Count - differing;
            return differing >= agreeingWithSelf;
        }
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(_interval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
                await CheckAsync(stopping).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    public void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.PeerDataDiffers);
        foreach (var (voter, verdict) in _verdicts.OrderBy(static entry => entry.Key.Value))
            text.Sample($"Remote=\"{voter}\"", verdict.Differs ? 1 : 0);
    }

    /// <summary>Compares once. A voter that cannot be compared now keeps its last verdict.</summary>
    internal async Task CheckAsync(CancellationToken stopping)
    {
        var asked = node
            .Status.Members.Where(member => !member.IsLearner && comparison.HasDigest(member.Id))
            .ToDictionary(static member => member.Id, member => comparison.CompareDigestsAsync(member.Id, stopping));
        _verdicts = _verdicts.RemoveRange(_verdicts.Keys.Except(asked.Keys));
        foreach (var (voter, answer) in asked)
        {
            if (await answer.ConfigureAwait(false) is { } verdict)
                Record(voter, verdict);
        }
    }

    private void Record(MemberId voter, DigestVerdict verdict)
    {
        var last = _verdicts.GetValueOrDefault(voter);
        // With a lagging member, the common entry may be from before the difference began.
        if (!verdict.Differs && verdict.Index < last.Index)
            return;
        _verdicts = _verdicts.SetItem(voter, verdict);
        var peer = ("remote-peer-id", voter.ToString());
        var index = ("index", verdict.Index.Value);
        if (verdict.Differs && !last.Differs)
            logger.Fail(
                "this member and a peer have different data; `kvctl doctor` says which one to replace",
                peer,
                index
            );
        // A restart of the digest may end the difference although the data still differs.
        if (!verdict.Differs && last.Differs)
            logger.Warn(
                "the digests of this member and a peer match again; "
                    + "unless one of the two was replaced, confirm with `kvctl doctor --hash` that their data does",
                peer,
                index
            );
    }
}

/// <summary>Whether two members' digests differ at the latest entry for which both have one.</summary>
public readonly record struct DigestVerdict(LogIndex Index, bool Differs);
