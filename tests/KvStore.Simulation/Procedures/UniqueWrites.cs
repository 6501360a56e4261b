using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A client that writes through members of all clusters. It puts each key only once, so that a lost write shows even
/// after a restore has compacted the history.
/// </summary>
internal sealed class UniqueWrites(ProcedureRun run)
{
    private static readonly TimeSpan _pauseMax = TimeSpan.FromMilliseconds(500);

    private bool _isStopped;

    public long Asked { get; private set; }

    public long Answered { get; private set; }

    private SimulatedWorld World => run.World;

    public void Begin() => World.After(World.Between(TimeSpan.Zero, _pauseMax), () =>
        {
            if (_isStopped)
                return;
            if (
                run.AnyOf([.. run.Members.Where(static member => member is { IsUp: true, Status.HasLeader: true })]) is
                { } member
            )
                Put(member);
            Begin();
        });

    public void Stop() => _isStopped = true;

    public void Resume()
    {
        _isStopped = false;
        Begin();
    }

    private void Put(InstalledMember member)
    {
        var key = ByteString.CopyFromUtf8(FormattableString.Invariant($"k{++Asked}"));
        var sent = World.Now;
        var request = run.Expect(reply =>
        {
            if (reply.Error is not null || reply.Skipped)
                return;
            Answered++;
            member.Cluster.Writes.Add(new AcknowledgedWrite(key.ToByteArray(), reply.Revision));
            if (sent > member.Cluster.LastServed)
                member.Cluster.LastServed = sent;
        });
        var command = new ByteWriter();
        CommandWriter.Write(
            command,
            request,
            default,
            CommandKind.Put,
            new PutRequest { Key = key, Value = key }.ToByteArray()
        );
        var node = member.Node!;
        member.Process!.Run(() => node.TryPropose(request, command.ToArray()));
    }
}

internal sealed record AcknowledgedWrite(byte[] Key, Revision Revision);
