using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class TunnelTests
{
    [Fact]
    public async Task TakeoverCheck_OfAMemberWhoseAdvertisedUrlIsClosed_UsesTheGivenEndpoint()
    {
        using var folder = new TestFolder();
        var closed = $"--advertise-client-urls=http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var member = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("data"), closed);
        member.Start();
        await member.UntilReadyAsync();
        var run = new CtlRun();

        var code = await run.RunAtAsync(member.Endpoint, "takeover", "check");

        code.Should().Be(0, run.Errors);
    }
}
