using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A simulated member for measuring elections. It runs a complete node, gets only puts, and never restarts.
/// </summary>
internal sealed class ElectionMember : IReplies<Reply>, ITraceSink
{
    private readonly ElectionRun _run;
    private readonly HashSet<RequestId> _done = [];

    public ElectionMember(ElectionRun run, BootstrapPlan plan)
    {
        _run = run;
        Id = plan.Self;
        var disk = new SimulatedDisk(run.World.Chance.Fork());
        disk.CreateDirectory("data");
        disk.SyncDirectory("/");
        Process = new SimulatedProcess(run.World, Id, (_, why) => run.World.Fail($"member {Id} ended: {why}"))
        {
            LaneDelay = run.LaneDelay,
        };
        var options = new NodeOptions { DataDirectory = "data", Name = Id.ToString() };
        var platform = new NodePlatform
        {
            Files = disk,
            Stores = new SimulatedStoreProvider(run.World.Chance.Fork(), new SimulatedStoreOptions()),
            Network = run.Network.LinkOf(Process),
            Lanes = new SimulatedLanes(Process),
            Replies = this,
            Trace = this,
            Now = () => Process.Now,
            Seed = run.World.Chance.NextUInt64(),
        };
        Node = KvNode.Start(platform, options, plan);
        run.Network.Connect(Process, Node);
        TickLater(options.TickInterval);
    }

    public MemberId Id { get; }

    public SimulatedProcess Process { get; }

    public KvNode Node { get; }

    public void Complete(RequestId request, in Reply reply)
    {
        if (reply.Error is null)
            _done.Add(request);
    }

    public void Prolong(RequestId request)
    {
        // This member gets only puts, and the node never lifts the timeout of a put.
    }

    public void Emit(in TraceEvent traceEvent) => _run.OnTraced(this, traceEvent);

    public bool IsDone(RequestId request) => _done.Contains(request);

    public void Put(RequestId request)
    {
        var command = new ByteWriter();
        var put = new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("key") };
        CommandWriter.Write(
            command,
            request,
            default,
            CommandKind.Put,
            Google.Protobuf.MessageExtensions.ToByteArray(put)
        );
        Process.Run(() => Node.TryPropose(request, command.ToArray()));
    }

    private void TickLater(TimeSpan interval) => Process.After(interval, () =>
        {
            Node.Tick(Process.Now);
            TickLater(interval);
        });
}
