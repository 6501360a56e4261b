using KvStore.Benchmarks;
using KvStore.Testing;
using static KvStore.Benchmarks.CallerGroup;

namespace KvStore.Load.Tests;

/// <summary>
/// The load scenarios of <see cref="BesideEtcdSoakTests"/>. etcd must be able to handle each scenario on two cores.
/// </summary>
internal static class Conditions
{
    /// <summary>A run lasts longer than the request timeout of 7 s, so that a starved call fails.</summary>
    private const int BusySeconds = 8;

    public static IReadOnlyList<Condition> All { get; } =
    [
        // Simulates a cloud disk that has used up its burst credits. There is one member, because a larger etcd cluster
        // would hold elections on such disks.
        new("slow-disk")
        {
            Members = 1,
            Seconds = 20,
            SyncDelay = TimeSpan.FromMilliseconds(800),
            LongestMillisMin = 800,
            Groups =
            [
                Puts(callers: 5, bytes: 1 << 20) with
                {
                    PerSecond = 0.5,
                },
                Puts(callers: 50, bytes: 100) with
                {
                    PerSecond = 5,
                },
            ],
        },
        // This scenario's puts meet their timeout only if the server batches many of them into each disk sync.
        new("slow-disks-many-writers")
        {
            SyncDelay = TimeSpan.FromMilliseconds(300),
            LongestMillisMin = 300,
            Groups = [Puts(callers: 300, bytes: 4_000) with { Connections = 3, Through = Route.AllMembers }, Quiet],
        },
        new("erratic-disk")
        {
            Members = 1,
            Seconds = 25,
            SyncDelay = TimeSpan.FromMilliseconds(600),
            SlowSyncEvery = 2,
            LongestMillisMin = 600,
            Groups = [Puts(callers: 1_000, bytes: 40_000) with { PerSecond = 100 }],
        },
        new("stalled-disk")
        {
            Members = 1,
            Seconds = 12,
            Stall = Stall.Disks,
            LongestMillisMin = 2_000,
            Groups = [Puts(callers: 1_000, bytes: 10_000) with { PerSecond = 200 }, Quiet],
        },
        new("stalled-follower")
        {
            Seconds = 10,
            Stall = Stall.Follower,
            LongestMillisMin = 2_000,
            Groups =
            [
                Puts(callers: 600, bytes: 10_000) with
                {
                    PerSecond = 150,
                    Connections = 3,
                    Through = Route.AllMembers,
                },
                Quiet with
                {
                    Through = Route.Follower,
                },
            ],
        },
        new("far-sites")
        {
            Seconds = 10,
            Links = static link => link.Set(LinkFault.Delays),
            LongestMillisMin = 200,
            Groups =
            [
                Puts(callers: 600, bytes: 1_000) with
                {
                    Through = Route.Follower,
                },
                Quiet with
                {
                    Through = Route.Follower,
                },
            ],
        },
        // The follower gets its first writes while the leader's clients keep the log in use.
        new("far-sites-new-clients")
        {
            Seconds = 20,
            Links = static link => link.Set(LinkFault.Delays),
            LongestMillisMin = 200,
            Groups = [Puts(callers: 1_000, bytes: 10_000) with { PerSecond = 100 }],
            LateGroups = [Puts(callers: 2_000, bytes: 10_000) with { PerSecond = 200, Through = Route.Follower }],
        },
        OnSlowLinks("bulk-writers", BulkWriters, Quiet),
        OnSlowLinks("bulk-writers-at-the-leader", BulkWriters, Quiet with { Through = Route.Follower }),
        OnSlowLinks(
            "bulk-writers-at-a-follower",
            BulkWriters with
            {
                Through = Route.Follower,
            },
            Quiet,
            Quiet with
            {
                Through = Route.OtherFollower,
            }
        ),
        OnSlowLinks("bulk-writers-on-one-connection", Puts(callers: 50, bytes: 100_000), Quiet),
        // 16 writers have a connection each, and 16 more share one. If the server gave each connection equal bandwidth,
        // the puts on the shared connection would exceed the request timeout.
        OnSlowLinks("uneven-bulk-writers", BulkWriters, Puts(callers: 16, bytes: 100_000), Quiet),
        new("large-values-on-one-connection")
        {
            Members = 1,
            Groups = [Puts(callers: 150, bytes: 1_000_000) with { Total = 450 }, Quiet],
            Seconds = 4,
        },
        new("many-callers")
        {
            Seconds = BusySeconds,
            Groups =
            [
                Puts(callers: 2_000, bytes: 256) with
                {
                    Connections = 6,
                    Through = Route.AllMembers,
                },
                Reads(callers: 1_000) with
                {
                    Connections = 3,
                    Through = Route.AllMembers,
                },
                Quiet,
            ],
        },
        new("lists")
        {
            Members = 1,
            Seconds = BusySeconds,
            Stored = ListedKeys,
            Groups = [Lists(callers: 50), Lists(callers: 50) with { Connections = 50 }, Quiet],
        },
        WithWatches("open-watches", new WatchStreamsWorkload(streams: 6_000, closesWatches: false)),
        WithWatches("closed-watches", new WatchStreamsWorkload(streams: 6_000, closesWatches: true)),
        WithLogins("logins", programs: 1_000, "--bcrypt-cost=5"),
        WithLogins("costly-logins", programs: 200),
    ];

    /// <summary>
    /// Sixteen writers of large values. On a <see cref="SlowLink"/>, each put takes 1.6 s, and the backlog does not
    /// grow.
    /// </summary>
    public static CallerGroup BulkWriters => Puts(callers: 16, bytes: 200_000) with { Connections = 16 };

    public static void SlowLink(FaultyLink link) => link.Limit(bytesPerSecond: 2_000_000);

    private static Condition OnSlowLinks(string name, params CallerGroup[] groups) =>
        new(name)
        {
            Links = SlowLink,
            LongestMillisMin = 1_000,
            Groups = groups,
        };

    private static Condition WithWatches(string name, WatchStreamsWorkload watches) =>
        new(name) { Members = 1, Groups = [new(watches.Name, watches, Callers: 1) { Total = 1 }] };

    private static Condition WithLogins(string name, int programs, params string[] flags) =>
        new(name)
        {
            Members = 1,
            Flags = flags,
            Groups = [new("logins", new LoginWorkload(), programs) { Connections = programs, Total = programs }],
        };
}
