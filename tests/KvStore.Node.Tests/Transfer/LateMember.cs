using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// A simulated cluster in which one member is stopped, and misses what the test writes. Each member sends through an
/// <see cref="Uplink"/>, which the test can slow down.
/// </summary>
internal sealed class LateMember
{
    private readonly Dictionary<TestMember, Uplink> _uplinks = [];
    private readonly Prng _random = new(1);

    public LateMember(Func<NodeOptions, NodeOptions> configure, int members = 3)
    {
        Cluster = TestCluster.Founded(members, seed: 5, options =>
            configure(options with { Wal = options.Wal with { SegmentBytes = 1 << 20 } })
        );
        foreach (var member in Cluster.Members)
        {
            member.BeforeStart = (platform, options) =>
                (platform with { Network = _uplinks[member] = new Uplink(member, platform.Network) }, options);
            member.Start();
        }

        Leader = Cluster.Leader();
        Late = Cluster.Members.First(member => member != Leader);
        Cluster.Run(TimeSpan.FromSeconds(2));
        Late.Kill();
    }

    public TestCluster Cluster { get; }

    public TestMember Leader { get; }

    public TestMember Late { get; }

    /// <summary>The leader's outgoing link.</summary>
    public Uplink Link => _uplinks[Leader];

    public Uplink LinkOf(TestMember member) => _uplinks[member];

    public static NodeOptions ShortLog(NodeOptions options) => options with { CatchUpEntries = 5, CompactLogEvery = 5 };

    /// <summary>Returns random characters, which compress by only a fifth.</summary>
    public string Noise(int bytes) => string.Create(bytes, _random, static (letters, random) =>
        {
            foreach (ref var letter in letters)
                letter = (char)('0' + random.Below(75));
        });

    public void Write(int keys, Func<string> value)
    {
        for (var i = 0; i < keys; i++)
            Cluster.AwaitOk(Leader, Leader.Put("k" + i, value()));
        Cluster.Run(TimeSpan.FromSeconds(3));
    }

    public void UntilSent(long bytes) => Cluster.Until(() => Link.SnapshotBytes >= bytes, "a part of the snapshot");

    public int Count(TraceKind kind) => Leader.Traced.Count(traced => traced.Kind == kind);

    public void UntilCaughtUp()
    {
        Cluster.UntilConverged();
        Late.Get("k7").Should().NotBeNull().And.Be(Leader.Get("k7"));
    }
}
