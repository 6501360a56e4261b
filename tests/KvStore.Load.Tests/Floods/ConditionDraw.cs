using KvStore.Benchmarks;
using KvStore.Primitives;

namespace KvStore.Load.Tests;

/// <summary>
/// Draws a <see cref="DrawnCondition"/> from a seed. The load is no flood: it fits the processors, its backlog is
/// bounded, and its timeouts suffice for a server that takes calls in the order of arrival.
/// </summary>
internal sealed class ConditionDraw
{
    /// <summary>The writes of a busy cluster.</summary>
    private const int BytesPerSecondMax = 4_000_000;

    /// <summary>With this rate for each group of writers, two cores carry both clusters at once.</summary>
    private const int CallsPerSecondMax = 60;

    /// <summary>Steady writers have enough callers to keep their rate until the server's timeout.</summary>
    private const int SteadySeconds = 8;

    private static readonly int[] _roundTripsMillis = [2, 20, 50, 100, 200];
    private static readonly int[] _linksBytesPerSecond = [1_000_000, 2_000_000, 10_000_000, 50_000_000, 125_000_000];
    private static readonly int[] _syncsMillis = [2, 2, 10, 20, 100, 250];
    private static readonly double[] _processors = [0.5, 1, 2];
    private static readonly int[] _valuesBytes = [200, 6_000, 30_000, 30_000, 100_000, 500_000];
    private static readonly int[] _timeoutsSeconds = [1, 2, 3, 5, 30];

    private readonly Prng _random;
    private readonly int _members;

    private ConditionDraw(ulong seed)
    {
        _random = new Prng(seed);
        _members = OneOf(3, 3, 3, 5);
    }

    /// <summary>What changes halfway. A member's memory budget cannot change while it runs.</summary>
    private enum Change
    {
        RoundTrip,
        LinkRate,
        SyncTime,
        Processors,
        SizesAndDeadlines,
        CalledMembers,
    }

    public static DrawnCondition Of(ulong seed) => new ConditionDraw(seed).Draw();

    private DrawnCondition Draw()
    {
        var before = new Setting(
            OneOf(_roundTripsMillis),
            OneOf(_linksBytesPerSecond),
            OneOf(_syncsMillis),
            OneOf(_processors)
        );
        var change = OneOf(Enum.GetValues<Change>());
        var after = ChangeMachines(before, change);
        var writers = DrawWriters(before, after);
        var laterWriters = change switch
        {
            Change.SizesAndDeadlines => DrawWriters(before, after),
            Change.CalledMembers => Array.ConvertAll(writers, Move),
            _ => writers,
        };
        return new DrawnCondition(
            _members,
            BudgetMebibytes: OneOf(256, 512, 1024, 4096),
            before with
            {
                Writers = writers,
            },
            after with
            {
                Writers = laterWriters,
            }
        );
    }

    private Setting ChangeMachines(Setting old, Change change) =>
        change switch
        {
            Change.RoundTrip => old with { RoundTripMillis = Other(_roundTripsMillis, old.RoundTripMillis) },
            Change.LinkRate => old with { LinkBytesPerSecond = Other(_linksBytesPerSecond, old.LinkBytesPerSecond) },
            Change.SyncTime => old with { SyncMillis = Other(_syncsMillis, old.SyncMillis) },
            Change.Processors => old with { Processors = Other(_processors, old.Processors) },
            _ => old,
        };

    private Writers Move(Writers writers) => writers with { Through = Other(Enum.GetValues<Route>(), writers.Through) };

    /// <summary>
    /// Draws steady writers, which use up to half of the narrower link. If that link limits the load, bulk writers may
    /// use the rest; they wait for their answers.
    /// </summary>
    private Writers[] DrawWriters(Setting before, Setting after)
    {
        var linkRate = Math.Min(before.LinkBytesPerSecond, after.LinkBytesPerSecond);
        var steadyRate = Math.Min(linkRate / 2, BytesPerSecondMax);
        var sizes = Enumerable.Range(0, OneOf(2, 3)).Select(_ => OneOf(_valuesBytes)).ToList();
        var bulkBytes = linkRate < BytesPerSecondMax ? OneOf(0, linkRate / 2, linkRate) : 0;
        var backlogSeconds = (double)(bulkBytes + sizes.Sum()) / (linkRate - steadyRate);
        var latencySeconds = backlogSeconds + Math.Max(CommitSeconds(before), CommitSeconds(after));
        var timeouts = Array.FindAll(_timeoutsSeconds, seconds => seconds > 0.5 + (2 * latencySeconds));

        var writers = sizes.ConvertAll(bytes => DrawGroup(bytes, steadyRate / sizes.Count, timeouts));
        if (bulkBytes > 0)
        {
            var bulk = DrawGroup(OneOf(30_000, 100_000), linkRate, timeouts);
            var callers = bulkBytes / bulk.ValueBytes;
            writers.Add(bulk with { Callers = callers, Connections = OneOf(1, callers) });
        }

        return [.. writers];
    }

    /// <summary>A follower's write takes two round trips, and may meet a sync in progress on two members.</summary>
    private static double CommitSeconds(Setting setting) =>
        ((2 * setting.RoundTripMillis) + (4 * setting.SyncMillis)) / 1000.0;

    private Writers DrawGroup(int valueBytes, double bytesPerSecond, int[] timeoutsSeconds)
    {
        var perSecond = Math.Round(Math.Min(bytesPerSecond / valueBytes, CallsPerSecondMax), 2);
        return new Writers
        {
            ValueBytes = valueBytes,
            PerSecond = perSecond,
            Callers = (int)Math.Ceiling(perSecond * SteadySeconds),
            Connections = OneOf(1, _members, 30),
            Through = OneOf(Enum.GetValues<Route>()),
            TimeoutSeconds = OneOf(timeoutsSeconds),
        };
    }

    private T OneOf<T>(params T[] choices) => choices[_random.Below(choices.Length)];

    private T Other<T>(T[] choices, T present) => OneOf(choices.Except([present]).ToArray());
}
