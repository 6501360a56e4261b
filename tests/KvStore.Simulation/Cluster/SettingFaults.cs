using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Settings;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Sets and removes the cluster's quota and automatic compaction through any member, sometimes with a value that all
/// members must refuse. <see cref="StateChecks.OnSettings"/> compares the members.
/// </summary>
internal sealed class SettingFaults(NodeRun run)
{
    public void Change()
    {
        var chance = run.World.Chance;
        var request = chance.Below(5) switch
        {
            0 => new SettingChangeRequest { RemovesQuota = true },
            1 => new SettingChangeRequest { RemovesAutoCompaction = true },
            2 => Set(new() { QuotaBytes = (long)chance.Below(9) << 30 }),
            3 => Set(new() { AutoCompaction = new() { Revisions = chance.Below(1000) } }),
            _ => Set(new() { AutoCompaction = new() { Milliseconds = chance.Below(9000) } }),
        };
        if (run.AnyMember() is not { IsUp: true } member)
            return;
        run.World.Sometimes("fault: a setting changes");
        var command = new ByteWriter();
        CommandWriter.Write(command, RequestId.None, default, CommandKind.SettingChange, request.ToByteArray());
        member.Process!.Run(() => member.Node!.TryPropose(RequestId.None, command.ToArray()));
    }

    private static SettingChangeRequest Set(ClusterSettings values) => new() { Values = values };
}
