using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Archive.Tests;

/// <summary>
/// Simulated members with an archive in memory. The intervals have their production values, unless a test shortens
/// them.
/// </summary>
internal sealed class ArchivedCluster
{
    public const ulong DefaultHistory = 0xA1;

    public static readonly ArchiveOptions Usual = new()
    {
        RingBytes = 64 << 10,
        LogSegmentBytes = 4 << 10,
        Retention = TimeSpan.Zero,
    };

    /// <summary>
    /// Options with which the archive merges and deletes old objects within seconds instead of minutes.
    /// </summary>
    public static readonly ArchiveOptions Hurried = Usual with
    {
        UpkeepInterval = TimeSpan.FromSeconds(2),
        DeletionGrace = TimeSpan.FromSeconds(3),
        RestoreGrace = TimeSpan.FromSeconds(1),
    };

    private readonly Dictionary<TestMember, SimulatedArchiver> _archivers = [];
    private readonly Dictionary<TestMember, FaultyArchiveStore> _ways = [];
    private int _puts;

    public ArchivedCluster(
        int members,
        ArchiveOptions? options = null,
        ArchiveKeys? keys = null,
        ulong seed = 1,
        MemoryArchiveStore? store = null,
        ulong history = DefaultHistory
    )
    {
        (Keys, Store, Options) = (keys ?? ArchiveKeys.None, store ?? new(), options ?? Usual);
        Cluster = TestCluster.Founded(members, seed);
        HistoryAtStart = history;
        var peers = new ArchivePeers(Cluster.World, (from, to) => !Cluster.Network.IsCut(from, to));
        foreach (var member in Cluster.Members)
        {
            _ways[member] = new FaultyArchiveStore(Cluster.World, Store);
            member.BeforeStart = (platform, node) =>
            {
                var gaps = new GapJudge(Cluster.World, Options, member.Disk);
                return (
                    platform with
                    {
                        Changes = _archivers[member] =
                            new SimulatedArchiver(
                                member.Process,
                                Options,
                                QueueDirectory.Of(member.Disk, node),
                                gaps,
                                HistoryAtStart
                            )
                            {
                                Peers = peers,
                            },
                    },
                    node
                );
            };
            Start(member);
        }

        Cluster.Leader();
    }

    public TestCluster Cluster { get; }

    public MemoryArchiveStore Store { get; }

    /// <summary>The archive's encryption keys, which are the same on all members.</summary>
    public ArchiveKeys Keys { get; set; }

    /// <summary>The archive options of members that start from now on.</summary>
    public ArchiveOptions Options { get; set; }

    /// <summary>
    /// The history ID for members that start from now on. This ID names the cluster's folder in the archive.
    /// </summary>
    public ulong HistoryAtStart { get; set; }

    /// <summary>
    /// The ID of the archive folder that the first running member writes to. If no member runs, it is the ID that the
    /// first member used last.
    /// </summary>
    public ulong History => Health(Cluster.Alive.FirstOrDefault() ?? Cluster.Members[0]).History;

    public TestMember Leader => Cluster.Leader();

    public DateTime Time => SimulatedArchiver.Epoch + new TimeSpan(Cluster.World.Now.Ticks);

    public string State => Of(Leader).State(Leader.Node!);

    /// <summary>
    /// The number of objects in each batch of reads or deletions that the members sent to the archive's store.
    /// </summary>
    public IEnumerable<int> GroupSizes => _ways.Values.SelectMany(static way => way.GroupSizes);

    public bool IsStoreDown
    {
        set => _ways.Values.ToList().ForEach(way => way.IsDown = value);
    }

    public static ArchiveKeys KeysOf(params char[] digits) =>
        ArchiveKeys.Parse(string.Join('\n', digits.Select(static digit => new string(digit, 64))));

    public static string QueueOf(TestMember member) =>
        QueueDirectory.Of(member.Disk, new Node.NodeOptions { DataDirectory = "data" }).Path;

    public SimulatedArchiver Of(TestMember member) => _archivers[member];

    public FaultyArchiveStore WayOf(TestMember member) => _ways[member];

    public ArchiveHealth Health(TestMember member) => Of(member).Archiver!.Health;

    public void Start(TestMember member)
    {
        member.Start();
        Of(member).Start(member.Node!, _ways[member], () => Keys);
    }

    /// <summary>
    /// Lets the member idle until it has flushed its store, and then restarts it, so that it replays no log entry.
    /// </summary>
    public void RestartIdle(TestMember member)
    {
        Run(120);
        member.Kill();
        Start(member);
    }

    /// <summary>Writes the archive to a folder, for kvctl. Returns its URL.</summary>
    public string SaveTo(string folder)
    {
        var url = "file://" + folder;
        var files = Stores.ArchiveUrl.Parse(url).Open();
        foreach (var (name, content) in Store.Objects)
            files.TryCreate(name, content);
        return url;
    }

    public void Run(double seconds) => Cluster.Run(TimeSpan.FromSeconds(seconds));

    public Reply Do(CommandKind kind, IMessage request) =>
        Cluster.AwaitOk(Leader, Leader.Propose(kind, request.ToByteArray()));

    public Revision Put(string? key = null, string value = "value") =>
        Cluster.AwaitOk(Leader, Leader.Put(key ?? $"key{++_puts % 7}", value)).Revision;

    /// <summary>Puts four keys a second, and returns the state after each put.</summary>
    public List<(Revision Revision, DateTime Time, string State)> Write(double seconds, int valueBytes = 10)
    {
        var states = new List<(Revision, DateTime, string)>();
        for (var i = 0; i < 4 * seconds; i++)
        {
            states.Add((Put(value: new string('v', valueBytes)), Time, State));
            Run(0.25);
        }

        return states;
    }

    /// <summary>Puts keys whose random values take about a kilobyte each even when compressed.</summary>
    public void Fill(int keys)
    {
        var chance = new Random(keys);
        for (var i = 0; i < keys; i++)
        {
            Put($"{keys}/{i}", string.Concat(Enumerable.Range(0, 1200).Select(_ => (char)chance.Next(33, 127))));
            Run(0.25);
        }
    }

    public ArchivedCluster UntilArchived()
    {
        Cluster.Until(
            () =>
                Cluster.Alive.Any(member =>
                    Health(member) is { IsWriter: true, Problem: null } && !Of(member).Archiver!.HasUnarchivedChanges
                ),
            "an archive"
        );
        return this;
    }

    public T Read<T>(Func<ArchiveReader, T> read, ArchiveKeys? keys = null)
    {
        using var reader = new ArchiveReader(Store, History, keys ?? Keys);
        return read(reader);
    }

    public string Restore(ArchiveMoment? moment = null, ArchiveKeys? keys = null) =>
        Read(reader => StateText.Of(ArchiveReplay.To(reader, moment ?? ArchiveMoment.Latest)), keys);

    public List<ArchiveSpan> Spans() => Read(ArchiveSpans.Of);

    public void ShouldBeWholeAndCurrent()
    {
        Restore().Should().Be(State);
        Spans().Should().ContainSingle();
        Read(ArchiveVerification.Of).Faults.Should().BeEmpty();
    }
}
