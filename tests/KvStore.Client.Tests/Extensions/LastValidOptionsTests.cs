using System.Threading.Channels;
using KvStore.TestServer;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace KvStore.Client.Tests;

public sealed class LastValidOptionsTests
{
    [Theory]
    [InlineData("many", "*Items*")]
    [InlineData("-1", "*negative*")]
    public async Task InvalidSetting_LeavesTheLastValidOptionsInUse(string invalid, string reason)
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var log = new KeptLog();
        await using var services = new ServiceCollection()
            .AddLogging(logging => logging.AddProvider(log))
            .AddKvClient(server.Endpoint)
            .AddOptions<Shop>()
            .BindKvStore("shop/")
            .Validate(static shop => shop.Items >= 0, "negative")
            .KeepLastValid()
            .Services.BuildServiceProvider();
        await services.GetRequiredService<IAsyncStartupValidator>().ValidateAsync();
        var kv = services.GetRequiredService<IKvClient>().Kv;
        var monitor = services.GetRequiredService<IOptionsMonitor<Shop>>();
        var changes = Channel.CreateUnbounded<Shop>();
        using var listening = monitor.OnChange(shop => changes.Writer.TryWrite(shop));
        await kv.PutAsync("shop/Items", "3");
        var valid = await changes.Reader.ReadAsync(Limits.Patient());

        await kv.Transaction()
            .Then(Operation.Put("shop/Name", "new"), Operation.Put("shop/Items", invalid))
            .CommitAsync();
        await log.UntilAsync("are invalid");
        using var scope = services.CreateScope();
        Shop[] inUse =
        [
            valid,
            monitor.CurrentValue,
            services.GetRequiredService<IOptions<Shop>>().Value,
            scope.ServiceProvider.GetRequiredService<IOptionsSnapshot<Shop>>().Value,
        ];
        inUse.Should().AllBeEquivalentTo(new Shop { Items = 3 });
        log.Lines.Where(static line => line.StartsWith("Warning", StringComparison.Ordinal))
            .Should()
            .ContainSingle()
            .Which.Should()
            .Match("Warning: The new settings for Shop are invalid" + reason);

        // The invalid settings did not notify the listener, so this valid change is its next notification.
        await kv.PutAsync("shop/Items", "4");
        (await changes.Reader.ReadAsync(Limits.Patient())).Should().Be(new Shop { Name = "new", Items = 4 });
    }

    [Fact]
    public async Task InvalidSetting_AtTheStartOrForOtherOptions_StillThrows()
    {
        var configuration = new ConfigurationManager { ["Items"] = "many" };
        var collection = new ServiceCollection();
        collection.AddOptions<Shop>("kept").Bind(configuration).KeepLastValid();
        collection.AddOptions<Shop>("other").Bind(configuration);
        using var services = collection.BuildServiceProvider();
        var factory = services.GetRequiredService<IOptionsFactory<Shop>>();
        var start = services.GetRequiredService<IAsyncStartupValidator>();
        await Awaiting(() => start.ValidateAsync()).Should().ThrowAsync<InvalidOperationException>();

        configuration["Items"] = "1";
        (factory.Create("kept").Items, factory.Create("other").Items).Should().Be((1, 1));
        configuration["Items"] = "many";
        factory.Create("kept").Items.Should().Be(1);
        Invoking(() => factory.Create("other")).Should().Throw<InvalidOperationException>();
    }

    public sealed record Shop
    {
        public string? Name { get; set; }

        public int Items { get; set; }
    }
}
