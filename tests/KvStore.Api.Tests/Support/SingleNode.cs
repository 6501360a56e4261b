using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Api.Tests;

/// <summary>
/// A real node that is the only member of its cluster. It uses real threads and the real clock, but a simulated disk
/// and storage engine.
/// </summary>
internal sealed class SingleNode : IPeerNetwork, ITraceSink, IDisposable
{
    private readonly ThreadLaneFactory _lanes;
    private readonly TickPump _pump;

    public SingleNode(PendingCalls calls, ITokenAssignments? tokens = null, AuditTrail? audit = null)
    {
        var options = new NodeOptions
        {
            DataDirectory = "data",
            TickInterval = TimeSpan.FromMilliseconds(10),
            Applier = new ApplierOptions
            {
                IsAwaitedHere = calls.IsAwaited,
                ResponseBytesFree = calls.ResponseBytesFree,
                Tokens = tokens ?? NoTokens.Instance,
            },
        };
        _lanes = new ThreadLaneFactory((lane, exception) => Fatal = $"{lane}: {exception}");
        var clock = new MonotonicClock(TimeProvider.System);
        Provider = new SimulatedStoreProvider(new Prng(2), Stores);
        Node = KvNode.Start(
            new NodePlatform
            {
                Files = new SimulatedDisk(new Prng(1)),
                Stores = Provider,
                Network = this,
                Lanes = _lanes,
                Replies = calls,
                Trace = this,
                OnApplied = audit is null ? null : audit.OnApplied,
                Now = () => clock.Now,
                Seed = 3,
            },
            options,
            BootstrapPlan.Found([("default", ["http://a:2380"])], "token", "default")
        );
        _pump = new TickPump(clock, options.TickInterval, Node.Tick);
    }

    public KvNode Node { get; }

    public SimulatedStoreOptions Stores { get; } = new();

    public SimulatedStoreProvider Provider { get; }

    /// <summary>The fatal error that stopped one of the node's threads, if any.</summary>
    public string? Fatal { get; private set; }

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame) => false;

    public void SetPeer(MemberId member, IReadOnlyList<string> urls) { }

    public void RemovePeer(MemberId member) { }

    public void Emit(in TraceEvent traceEvent) { }

    public void Dispose()
    {
        _pump.Dispose();
        _lanes.Dispose();
        Node.Dispose();
        Fatal.Should().BeNull();
    }
}
