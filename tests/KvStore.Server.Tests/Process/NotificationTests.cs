using KvStore.Testing;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class NotificationTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(200)]
    public async Task Readiness_ThatCannotBeSentToSystemd_GetsAWarning(int nameLength)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"))
            .In(new Dictionary<string, string> { ["NOTIFY_SOCKET"] = folder.Combine(new string('s', nameLength)) });

        member.Start();
        await member.UntilLoggedAsync("failed to notify systemd for readiness");

        (await member.IsHealthyAsync()).Should().BeTrue();
    }
}
