using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Primitives;
using KvStore.TestServer;

namespace KvStore.Client.Tests;

/// <summary>Tests that the code which users write first compiles, and does what they expect.</summary>
public sealed class EverydayCodeTests
{
    [Fact]
    public async Task UsualCalls_TakeATokenAsTheirNextArgument()
    {
        await using var server = await KvStoreTestServer.StartAsync();
        using var client = new KvClient(server.Endpoint);
        var number = JsonSerializerOptions.Default.GetTypeInfo<int>();
        var canceled = new CancellationToken(canceled: true);
        Func<Task>[] calls =
        [
            () => client.Kv.GetAsync("key", canceled),
            () => client.Kv.GetRangeAsync("key", canceled),
            () => client.Kv.CountAsync("key", canceled),
            () => client.Kv.ReadAllAsync("key", canceled).CountAsync().AsTask(),
            () => client.Kv.ReadAllAsync("key", new ReadOptions(), canceled).CountAsync().AsTask(),
            () => client.Kv.PutAsync("key", "value", canceled),
            () => client.Kv.DeleteAsync("key", canceled),
            () => client.Kv.CompactAsync(new Revision(1), canceled),
            () => client.Kv.GetJsonAsync("key", number, canceled),
            () => client.Kv.PutJsonAsync("key", 1, number, canceled),
            () => client.Watch.StartAsync("key", canceled),
            () => client.Watch.WatchAsync("key", canceled).CountAsync().AsTask(),
        ];
        foreach (var call in calls)
            await call.Should().ThrowAsync<OperationCanceledException>();

        // A `new()` without a type still means the options.
        await client.Kv.PutAsync("key", "1", new() { WithPrevious = true });
        (await client.Kv.PutJsonAsync("key", 2, number, new() { WithPrevious = true })).Previous.Should().NotBeNull();
    }

    /// <summary>Compares with the namespaces that a new project imports, and with some that most add.</summary>
    [Fact]
    public void PublicNames_DifferFromThoseOfSystem()
    {
        string[] usual =
        [
            "",
            ".Collections.Generic",
            ".IO",
            ".Linq",
            ".Net.Http",
            ".Text",
            ".Threading",
            ".Threading.Tasks",
        ];
        var theirs =
            from file in Directory.GetFiles(RuntimeEnvironment.GetRuntimeDirectory(), "System.*.dll")
            where !file.Contains("Native", StringComparison.Ordinal)
            from type in Assembly.Load(Path.GetFileNameWithoutExtension(file)).GetExportedTypes()
            where !type.IsNested && usual.Any(name => type.Namespace == "System" + name)
            select type.Name;
        Type[] samples =
        [
            typeof(KvClient),
            typeof(GrpcException),
            typeof(TlsClientOptions),
            typeof(Revision),
            typeof(Extensions.LeaderService),
        ];
        var ours = samples.SelectMany(static sample => sample.Assembly.GetExportedTypes());
        ours.Select(static type => type.Name).Intersect(theirs).Should().BeEmpty();
    }
}
