using System.Threading.Channels;
using KvStore.Client.Extensions;
using KvStore.Grpc;
using KvStore.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests options that track the keys under a prefix, and the errors of configuration that cannot be loaded.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class OptionsTests(Members members)
{
    [Fact]
    public async Task Monitor_FollowsItsPrefix_AndOutlivesAnInvalidValue()
    {
        using var scratch = new Scratch(members, Members.Ours);
        using var log = new KeptLog();
        await scratch.Client.Kv.PutAsync("Name", "first");
        await using var services = new ServiceCollection()
            .AddLogging(logging => logging.AddProvider(log))
            .AddKeyedKvClient("kv", scratch.Whole.Options)
            .AddOptions<Shop>("shop")
            .BindKvStore(scratch.Prefix, clientKey: "kv")
            .Services.BuildServiceProvider();
        var monitor = services.GetRequiredService<IOptionsMonitor<Shop>>();
        (monitor.Get("shop"), monitor.CurrentValue).Should().Be((new Shop { Name = "first" }, new Shop()));
        var changes = Channel.CreateUnbounded<Shop>();
        using var listening = monitor.OnChange(shop => changes.Writer.TryWrite(shop));

        await scratch
            .Client.Kv.Transaction()
            .Then(Operation.Put("Name", "second"), Operation.Put("Items", "3"))
            .CommitAsync();
        (await changes.Reader.ReadAsync(Limits.Patient())).Should().Be(new Shop { Name = "second", Items = 3 });

        await scratch.Client.Kv.PutAsync("Items", "many");
        await log.UntilAsync("Warning: The application did not accept the new configuration");
        Invoking(() => monitor.Get("shop")).Should().Throw<InvalidOperationException>().WithMessage("*Items*");
        await scratch.Client.Kv.DeleteAsync("Items");
        (await changes.Reader.ReadAsync(Limits.Patient())).Should().Be(new Shop { Name = "second" });
    }

    [Fact]
    public async Task Source_WithoutAServer_NamesEndpointAndCause_WhenItsTimeIsOver()
    {
        var endpoint = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        using var log = new KeptLog();
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [endpoint],
                LoggerFactory = log,
                ConnectTimeout = Timeouts.Usual,
            }
        );
        // This call makes the client learn beforehand that its connection is refused. So the load below can name that
        // cause within its short LoadTimeout, even on a slow machine.
        _ = client.Kv.GetAsync("key");
        await log.UntilAsync("refused");
        using var provider = new KvStoreConfigurationProvider(
            new()
            {
                Client = client.Options,
                Prefix = "app/",
                LoadTimeout = TimeSpan.FromMilliseconds(50),
            },
            client
        );
        Invoking(provider.Load)
            .Should()
            .ThrowExactly<GrpcException>()
            .WithMessage($"the configuration was not read within *app/*{endpoint}: connect: connection refused*");
    }

    [Fact]
    public async Task OptionalSource_ThatFailedBeforeThereWasALog_IsInTheHostsLog()
    {
        using var log = new KeptLog();
        var options = new KvClientOptions
        {
            Endpoints = ["https://" + members[Members.Ours].Endpoint],
            Tls = new() { CaFile = "missing.crt" },
        };
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddKvStore(
            new KvStoreConfigurationOptions
            {
                Client = options,
                Prefix = "app/",
                IsOptional = true,
            }
        );
        builder.Logging.AddProvider(log);
        builder.Services.AddKvClient(options);
        using var host = builder.Build();
        await host.StartAsync();
        log.Lines.Should()
            .ContainMatch(
                $"Warning: Cannot load the configuration with the prefix app/: *{options.Endpoints[0]}*missing.crt*"
            );
    }

    public sealed record Shop
    {
        public string? Name { get; set; }

        public int Items { get; set; } = 10;
    }
}
