using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Generates requests for status, hashes, alarms, defragmentation and invalid downgrades. Only one alarm is raised at a
/// time, because in etcd 3.5 clearing any alarm allows all requests again (difference by design 15 in differential.md).
/// </summary>
internal sealed class MaintenanceRequests(Prng random)
{
    private const string Service = GrpcPaths.MaintenanceService;

    private static readonly string[] _versions = ["", "abc", "3", "3.9.0", "9.9.9", "2.0.0", "3.0.0"];

    /// <summary>The alarm that this generator has raised on the servers, or null if no alarm is active.</summary>
    private AlarmMember? _alarm;

    public bool HasAlarm => _alarm is not null;

    public RandomRequest Next(long revision, IReadOnlySet<long> compactions) =>
        random.Below(20) switch
        {
            < 3 => new(Service + "Status", new StatusRequest(), StatusResponse.Parser),
            < 8 => HashKv(revision, compactions),
            8 => new(Service + "Hash", new HashRequest(), HashResponse.Parser),
            < 12 => Alarm(AlarmRequest.Types.AlarmAction.Get, (ulong)random.Below(4), (AlarmType)random.Below(3)),
            < 16 => random.Chance(1, 3) ? Activate() : Deactivate(),
            16 => new(Service + "Defragment", new DefragmentRequest(), DefragmentResponse.Parser),
            17 => new(
                Service + "MoveLeader",
                new MoveLeaderRequest { TargetID = (ulong)random.Below(3) * 77 },
                MoveLeaderResponse.Parser
            ),
            _ => new(
                Service + "Downgrade",
                new DowngradeRequest
                {
                    Action = DowngradeRequest.Types.DowngradeAction.Validate,
                    Version = _versions[random.Below(_versions.Length)],
                },
                DowngradeResponse.Parser
            ),
        };

    /// <summary>Usually clears the active alarm, and otherwise tries to clear a random alarm.</summary>
    public RandomRequest Deactivate() =>
        _alarm is { } alarm && !random.Chance(1, 5)
            ? Alarm(AlarmRequest.Types.AlarmAction.Deactivate, alarm.MemberID, alarm.Alarm)
            : Alarm(AlarmRequest.Types.AlarmAction.Deactivate, (ulong)random.Below(4), (AlarmType)random.Below(3));

    public void OnAnswered(AlarmRequest request, AlarmResponse answer)
    {
        if (answer.Alarms.Count == 0 || request.Action == AlarmRequest.Types.AlarmAction.Get)
            return;
        _alarm = request.Action == AlarmRequest.Types.AlarmAction.Activate ? answer.Alarms[0].Clone() : null;
    }

    /// <summary>
    /// A CORRUPT alarm always names another member, because an alarm for member 0 stops reads in KvStore but not in
    /// etcd (difference by design 83 in compatibility.md).
    /// </summary>
    private RandomRequest Activate()
    {
        var (member, type) = _alarm is { } alarm
            ? (alarm.MemberID, alarm.Alarm)
            : ((ulong)random.Below(4), (AlarmType)random.Below(3));
        return Alarm(
            AlarmRequest.Types.AlarmAction.Activate,
            type == AlarmType.Corrupt ? Math.Max(member, 1) : member,
            type
        );
    }

    /// <summary>
    /// Asks for the hash at a random revision, but never at the revision of a compaction (difference by design 7 in
    /// compatibility.md).
    /// </summary>
    private RandomRequest HashKv(long revision, IReadOnlySet<long> compactions)
    {
        long asked;
        do asked = random.Below(4) switch
        {
            0 => 0,
            1 => revision + random.Below(3),
            _ => random.Between(Math.Max(1, revision - 80), revision),
        };
        while (asked != 0 && compactions.Contains(asked));
        return new(Service + "HashKV", new HashKVRequest { Revision = asked }, HashKVResponse.Parser);
    }

    private static RandomRequest Alarm(AlarmRequest.Types.AlarmAction action, ulong member, AlarmType alarm) =>
        new(
            Service + "Alarm",
            new AlarmRequest
            {
                Action = action,
                MemberID = member,
                Alarm = alarm,
            },
            AlarmResponse.Parser
        );
}
