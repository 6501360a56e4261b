using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>Calls the members of a story. Each write has a key of its own: its number.</summary>
internal sealed class StoryClient(SimulatedWorld world)
{
    /// <summary>Long enough for a call to a cluster that has a leader.</summary>
    private static readonly TimeSpan _callTime = TimeSpan.FromMilliseconds(500);

    private readonly Dictionary<(StoryMachine, RequestId), Action<Reply>> _calls = [];
    private readonly Dictionary<int, Revision> _acknowledged = [];
    private int _lastCall;

    /// <summary>Writes to the member. Returns true if it has acknowledged the write.</summary>
    public bool TryWrite(StoryMachine machine)
    {
        if (!machine.HasLeader)
            return false;
        var write = _lastCall + 1;
        var put = new PutRequest { Key = ByteString.CopyFrom(KeyOf(write)) };
        var answer = Call(machine, (node, request) =>
        {
            var command = new ByteWriter();
            CommandWriter.Write(command, request, default, CommandKind.Put, put.ToByteArray());
            node.TryPropose(request, command.ToArray());
        });
        if (answer is not { Error: null, Skipped: false } reply)
            return false;
        world.Note($"{machine} acknowledges write {write}");
        _acknowledged.Add(write, reply.Revision);
        machine.Directory.Writes.Add(write);
        return true;
    }

    public Revision RevisionOf(int write) => _acknowledged[write];

    public void Ask(StoryMachine machine, NodeRequest question) =>
        Call(machine, (node, request) => node.TryAsk(request, question));

    /// <summary>
    /// Returns the acknowledged writes that the running member has, and notes them for its directory.
    /// </summary>
    public List<int> Read(StoryMachine machine)
    {
        if (machine.Node is not { } node)
            return [];
        using var view = node.OpenView();
        var found = _acknowledged.Keys.Where(write => view.TryGet(KeyOf(write), Revision.Zero, out _)).ToList();
        machine.Directory.Writes.UnionWith(found);
        return found;
    }

    public void OnReply(StoryMachine machine, RequestId request, in Reply reply)
    {
        if (_calls.Remove((machine, request), out var onReply))
            onReply(reply);
    }

    private static byte[] KeyOf(int write) => BitConverter.GetBytes(write);

    private Reply? Call(StoryMachine machine, Action<KvNode, RequestId> send)
    {
        if (machine.Node is not { } node)
            return null;
        var request = new RequestId((ulong)++_lastCall);
        Reply? answer = null;
        _calls[(machine, request)] = reply => answer = reply;
        machine.Machine.Server!.Process.Run(() => send(node, request));
        world.RunUntil(() => answer is not null, _callTime);
        return answer;
    }
}
