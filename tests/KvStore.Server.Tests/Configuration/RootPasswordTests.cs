using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Whoever sets Bitnami's variables for a root password must not get an open cluster.</summary>
[Trait("Tier", "e2e")]
public sealed class RootPasswordTests
{
    [Theory]
    [InlineData("ETCD_ROOT_PASSWORD")]
    [InlineData("ETCD_ROOT_PASSWORD_FILE")]
    public async Task Variable_IsRefusedForANewCluster_ButNotWithData(string variable)
    {
        using var folder = new TestFolder();
        var data = folder.Combine("data");
        var environment = new Dictionary<string, string> { [variable] = "secret" };
        string[] check = ["check", "--data-dir", data];

        var refused = await ChildProcess.RunAsync(Checkout.Server, check, environment: environment);
        refused.ExitCode.Should().NotBe(0);
        refused.Output.Should().Contain($"{variable} creates no user").And.NotContain("secret");

        using var member = ServerProcess.OneMember(Checkout.Server, data);
        member.Start();
        await member.UntilReadyAsync();
        await member.TerminateAsync();
        (await ChildProcess.RunAsync(Checkout.Server, check, environment: environment)).ExitCode.Should().Be(0);
    }
}
