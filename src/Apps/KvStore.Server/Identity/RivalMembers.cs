using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Server;

/// <summary>
/// Logs and remembers rivals: processes that have the ID of a present or former member of this cluster, but run in
/// another history, as after `member recover` during a cut link. Thread-safe.
/// </summary>
internal sealed class RivalMembers(ILogger logger, TimeProvider time)
{
    /// <summary>Far more than a cluster has members. Callers can claim any ID, so there must be a limit.</summary>
    private const int RivalsMax = 64;

    /// <summary>Members redial every second, so a rival that is silent for this long has stopped.</summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(5);

    /// <summary>A rival may run for days, so it is logged again at this interval.</summary>
    private static readonly TimeSpan _logInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<MemberId, (Rival Rival, long HeardAt, long LoggedAt)> _heard = [];

    /// <summary>The rivals that run now, by member ID.</summary>
    public IReadOnlyList<Rival> Current
    {
        get
        {
            lock (_lock)
            {
                ForgetSilent();
                return [.. _heard.Values.Select(static heard => heard.Rival).OrderBy(static rival => rival.Id.Value)];
            }
        }
    }

    /// <summary>Records a rival. The introduction of a storeless one has no revision.</summary>
    public void OnHeard(MemberId member, Introduction? introduction)
    {
        var rival = introduction is { Revision: > 0 }
            ? new Rival(member, introduction.Revision, introduction.HasLeader)
            : new Rival(member, Revision: 0, HasLeader: null);
        var now = time.GetTimestamp();
        bool isLogged;
        lock (_lock)
        {
            ForgetSilent();
            var isKnown = _heard.TryGetValue(member, out var before);
            if (!isKnown && _heard.Count >= RivalsMax)
                return;
            isLogged = !isKnown || time.GetElapsedTime(before.LoggedAt) >= _logInterval;
            _heard[member] = (rival, now, isLogged ? now : before.LoggedAt);
        }

        if (isLogged)
            logger.Warn(
                "another cluster claims this cluster's place, and each may have writes that the other lacks; keep the data of both, and run `kvctl doctor`",
                ("member", member.ToString())
            );
    }

    private void ForgetSilent()
    {
        foreach (var (member, heard) in _heard)
        {
            if (time.GetElapsedTime(heard.HeardAt) > _silenceMax)
                _heard.Remove(member);
        }
    }
}

/// <summary>A member of another history. A storeless one tells neither revision (0) nor leader (null).</summary>
internal readonly record struct Rival(MemberId Id, long Revision, bool? HasLeader);
