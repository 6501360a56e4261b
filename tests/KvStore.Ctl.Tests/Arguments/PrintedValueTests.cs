using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>What kvctl prints, it accepts as an argument.</summary>
[Trait("Tier", "e2e")]
public sealed class PrintedValueTests(OneMember member)
{
    [Fact]
    public async Task Lease_WithANegativeId_IsAcceptedAsListed()
    {
        const string Listed = "fffffffffffffffb";
        using var channel = new Grpc.Client.GrpcChannel(member.Endpoint);
        var grant = new LeaseGrantRequest { ID = -5, TTL = 600 };
        await channel.UnaryAsync("/etcdserverpb.Lease/LeaseGrant", grant, LeaseGrantResponse.Parser);

        (await RunAsync("lease list")).Should().Contain(Listed);
        await RunAsync($"put negative-lease value --lease {Listed}");
        (await RunAsync("txn", $"lease(\"negative-lease\") = \"{Listed}\"\n\n\n\n")).Should().StartWith("SUCCESS");
        (await RunAsync($"lease timetolive {Listed} --keys")).Should().Contain("negative-lease");
        await RunAsync($"lease keep-alive --once {Listed}");
        (await RunAsync("lease revoke -- -5")).Should().Be($"lease {Listed} revoked\n");
    }

    [Theory]
    [InlineData("--bytes", "2.1 GB", 2_100_000_000)]
    [InlineData("--bytes", "9.2 EB", 9_200_000_000_000_000_000)]
    [InlineData("--bytes-per-second", "unlimited", 0)]
    [InlineData("--keys", "unlimited", 0)]
    public void Limit_IsAcceptedAsListed(string flag, string listed, long value)
    {
        using var call = new CtlRun().Parse("limit", "set", "prefix", flag, listed);
        call.Line.GetValue<long>(flag).Should().Be(value);
    }

    private async Task<string> RunAsync(string command, string input = "")
    {
        var run = new CtlRun { Input = new StringReader(input) };
        (await run.RunAtAsync(member.Endpoint, command.Split(' '))).Should().Be(0, run.Errors);
        return run.Output;
    }
}
