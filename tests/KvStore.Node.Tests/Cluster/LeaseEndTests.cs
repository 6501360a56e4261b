using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

public sealed class LeaseEndTests
{
    /// <summary>
    /// A client that waits for a lease to expire (a lock, a session) continues within a tenth of a second.
    /// </summary>
    [Fact]
    public void Leases_BeginningAtAnyTime_EndOnTime()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var leader = cluster.Leader();
        var time = TimeSpan.FromSeconds(2);
        for (var lease = 1; lease <= 40; lease++)
        {
            var asked = cluster.World.Now;
            cluster.AwaitOk(
                leader,
                leader.Propose(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = lease, TTL = 2 }.ToByteArray())
            );
            cluster.AwaitOk(leader, leader.Put("key", "value", lease));
            cluster.Until(() => leader.Get("key") is null, "the end");
            // A simulated member's clock drifts by up to 2 %.
            (cluster.World.Now - asked)
                .Should()
                .BeGreaterThanOrEqualTo(time * 0.98)
                .And.BeLessThanOrEqualTo((time * 1.02) + TimeSpan.FromMilliseconds(100));
            cluster.Run(cluster.World.Between(TimeSpan.Zero, TestMember.TickInterval));
        }
    }
}
