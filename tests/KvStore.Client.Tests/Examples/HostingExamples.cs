using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Client.Tests;

/// <summary>Runs the examples of connecting and hosting that docs/develop/client.md quotes.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class HostingExamples(Members members)
{
    [Fact]
    public void Connecting()
    {
        using var local = new KvClient("127.0.0.1:2379");

        var options = KvClientOptions.Parse("https://10.0.0.1:2379,https://10.0.0.2:2379,caFile=ca.crt,user=app");
        using var client = new KvClient(options with { PasswordProvider = ReadPasswordAsync });
        static async ValueTask<string> ReadPasswordAsync(CancellationToken stop) =>
            (await File.ReadAllTextAsync("password", stop)).Trim();
        client.Options.Endpoints.Should().HaveCount(2);
        local.Options.User.Should().BeNull();
    }

    [Fact]
    public async Task Hosting()
    {
        using var scratch = new Scratch(members, Members.Ours);
        var endpoint = members[Members.Ours].Endpoint;
        var prefix = scratch.Prefix + "app/";
        await scratch.Client.Kv.PutAsync("app/Greeting/Text", "hello");

        var configuration = new ConfigurationBuilder()
            .AddKvStore(new KvClientOptions { Endpoints = [endpoint] }, prefix)
            .Build();
        using var disposing = (IDisposable)configuration;
        configuration["Greeting:Text"].Should().Be("hello");

        var services = new ServiceCollection().AddLogging();
        services.AddKvClient(new KvClientOptions { Endpoints = [endpoint] });
        services.AddHealthChecks().AddKvStore();
        await using var provider = services.BuildServiceProvider();
        var report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync(Limits.Patient());
        report.Status.Should().Be(HealthStatus.Healthy);
    }
}
