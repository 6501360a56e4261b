using System.Net;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class BalancerTests(OneMember member) : IClassFixture<OneMember>
{
    [Fact]
    public async Task Get_BehindARoundRobinWithADeadMember_ReachesTheLiveOne()
    {
        IPEndPoint[] members = [new(IPAddress.Loopback, FreePorts.Take(1)[0]), IPEndPoint.Parse(member.Endpoint)];
        var turn = -1;
        await using var balancer = new FaultyLink(memberPort: 0)
        {
            Balance = _ => members[Interlocked.Increment(ref turn) % members.Length],
        };
        var run = new CtlRun();

        var code = await run.RunAtAsync(balancer.Endpoint, "get", "key");

        code.Should().Be(0, run.Errors);
    }
}
