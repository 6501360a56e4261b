using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// Operators pause a compaction with `--compaction-sleep-interval=1h`, so long intervals must be honored.
/// </summary>
public sealed class SweepPauseTests
{
    [Fact]
    public void LongPause_LastsAsLongAsAskedFor_UnlessTheStoreIsFull()
    {
        var pause = TimeSpan.FromMinutes(2);
        var cluster = TestCluster.Found(1, seed: 4, options =>
            options with
            {
                SweepVersionsMax = 1,
                SweepPause = pause,
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < 4; i++)
            cluster.AwaitOk(member, member.Put("a", "1"));
        var compaction = member.Propose(
            CommandKind.Compaction,
            new CompactionRequest { Revision = 5, Physical = true }.ToByteArray()
        );
        cluster.Run(0.9 * pause);
        member.Answers.TryGet(compaction, out _).Should().BeFalse();
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            Alarm = AlarmType.Nospace,
            MemberID = member.Id.Value,
        };
        cluster.AwaitOk(member, member.Propose(CommandKind.Alarm, alarm.ToByteArray()));
        var full = cluster.World.Now;
        cluster.AwaitOk(member, compaction);
        (cluster.World.Now - full).Should().BeLessThanOrEqualTo(NodeOptions.SweepPauseSlice + TimeSpan.FromSeconds(1));
    }
}
