using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node.Testing;

/// <summary>One member with its disk and its stores, which outlive its processes.</summary>
public sealed class TestMember
{
    /// <summary>The nodes' default tick interval, in simulated time.</summary>
    public static readonly TimeSpan TickInterval = new NodeOptions { DataDirectory = "any" }.TickInterval;

    private readonly TestCluster _cluster;
    private readonly Prng _prng;
    private ulong _requests;
    private int _starts;

    public TestMember(TestCluster cluster, MemberId id, string name, BootstrapPlan plan)
    {
        _cluster = cluster;
        Id = id;
        Name = name;
        Plan = plan;
        _prng = cluster.World.Chance.Fork();
        Disk = new SimulatedDisk(_prng.Fork());
        Stores = new SimulatedStoreProvider(_prng.Fork(), StoreOptions);
        Process = new SimulatedProcess(cluster.World, id, OnEnded);
        Process.End();
    }

    public MemberId Id { get; }

    public string Name { get; }

    public BootstrapPlan Plan { get; set; }

    public SimulatedDisk Disk { get; }

    public SimulatedStoreOptions StoreOptions { get; } = new();

    public SimulatedStoreProvider Stores { get; }

    public SimulatedProcess Process { get; private set; }

    public KvNode? Node { get; private set; }

    public KnownDamage KnownDamage { get; private set; } = new();

    public Answers Answers { get; private set; } = new();

    public List<TraceEvent> Traced { get; } = [];

    /// <summary>Why the last process ended by itself.</summary>
    public string? EndedBecause { get; private set; }

    /// <summary>How often this member's processes have ticked.</summary>
    public int Ticks { get; private set; }

    /// <summary>When the next process ticks for the first time.</summary>
    public TimeSpan FirstTickAfter { get; set; } = TickInterval;

    /// <summary>A hook that runs before the node starts, where the real server prepares the data directory.</summary>
    public Func<NodePlatform, NodeOptions, (NodePlatform, NodeOptions)> BeforeStart { get; set; } =
        static (platform, options) => (platform, options);

    public bool IsAlive => Process.IsAlive;

    public NodeStatus Status => Node!.Status;

    public void Start()
    {
        Process = new SimulatedProcess(_cluster.World, Id, OnEnded);
        EndedBecause = null;
        Answers = new Answers();
        // Request IDs are unique across restarts, because a proposal of an earlier process may still be applied.
        _requests = (Id.Value << 48) | ((ulong)++_starts << 40);
        Process.Run(() =>
        {
            var damage = new KnownDamage();
            KnownDamage = damage;
            StoreOptions.ReadFailed = damage.OnReadFailed;
            var platform = new NodePlatform
            {
                Damage = damage,
                Files = Disk,
                Stores = Stores,
                Network = _cluster.Network.LinkOf(Process),
                Lanes = new SimulatedLanes(Process),
                Replies = Answers,
                Trace = new Sink(Traced),
                Now = () => Process.Now,
                Seed = _prng.NextUInt64(),
            };
            var options = _cluster.Configure(
                new NodeOptions
                {
                    DataDirectory = "data",
                    Name = Name,
                    ClientUrls = ["http://" + Name + ":2379"],
                    // Segments are small, so that tests cross their boundaries.
                    Wal = new WalOptions { SegmentBytes = 16 << 10 },
                }
            );
            Disk.CreateDirectory("data");
            Disk.SyncDirectory("/");
            (platform, options) = BeforeStart(platform, options);
            var agreements = new PeerAgreements(new AgreementFile(Disk, options));
            Node = KvNode.Start(platform with { Agreements = agreements }, options, Plan);
            _cluster.Network.Connect(Process, Node);
        });
        if (IsAlive)
            TickAfter(FirstTickAfter);
    }

    /// <summary>Kills the process, like kill -9. The page cache survives.</summary>
    public void Kill()
    {
        Process.End();
        Disk.Kill();
        Disk.Faults = static (_, _) => DiskFault.None;
        Stores.Crash();
    }

    public void LosePower(PowerLoss loss = PowerLoss.LoseAll)
    {
        Kill();
        Disk.LosePower(loss);
    }

    /// <summary>Starts a second process on the same data while the first process still runs (D12).</summary>
    public void StartBeside() => Start();

    public RequestId NextRequest() => new(++_requests);

    public RequestId Propose(CommandKind kind, byte[] request)
    {
        var id = NextRequest();
        var command = new ByteWriter();
        CommandWriter.Write(command, id, default, kind, request);
        Process.Run(() => Node!.TryPropose(id, command.ToArray()).Should().BeTrue());
        return id;
    }

    public RequestId Put(string key, string value, long lease = 0) =>
        Propose(
            CommandKind.Put,
            Google.Protobuf.MessageExtensions.ToByteArray(
                new PutRequest
                {
                    Key = Google.Protobuf.ByteString.CopyFromUtf8(key),
                    Value = Google.Protobuf.ByteString.CopyFromUtf8(value),
                    Lease = lease,
                }
            )
        );

    public RequestId Call(Func<KvNode, RequestId, bool> call)
    {
        var id = NextRequest();
        Process.Run(() => call(Node!, id).Should().BeTrue());
        return id;
    }

    public RequestId Read() => Call(static (node, id) => node.TryAsk(id, NodeRequest.ReadIndex));

    /// <summary>The value of a key in this member's published state; null if the key is missing.</summary>
    public string? Get(string key)
    {
        using var view = Node!.OpenView();
        if (!view.TryGet(System.Text.Encoding.UTF8.GetBytes(key), Revision.Zero, out var version))
            return null;
        var stored = new ByteWriter();
        view.CopyKeyValue(version, stored);
        return Protocol.Mvcc.KeyValue.Parser.ParseFrom(stored.WrittenSpan).Value.ToStringUtf8();
    }

    public Revision CurrentRevision
    {
        get
        {
            using var view = Node!.OpenView();
            return view.Current;
        }
    }

    private void TickAfter(TimeSpan time) => Process.After(time, () =>
        {
            Ticks++;
            Node!.Tick(Process.Now);
            TickAfter(TickInterval);
        });

    private void OnEnded(SimulatedProcess process, string why) => EndedBecause = why;

    private sealed class Sink(List<TraceEvent> events) : ITraceSink
    {
        public void Emit(in TraceEvent traceEvent) => events.Add(traceEvent);
    }
}
