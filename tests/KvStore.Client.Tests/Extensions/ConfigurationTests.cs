using KvStore.Client.Extensions;
using KvStore.Grpc;
using KvStore.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;

namespace KvStore.Client.Tests;

/// <summary>Tests the provider that loads an application's configuration from keys.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class ConfigurationTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Configuration_FollowsItsKeys(string which)
    {
        using var scratch = new Scratch(members, which);
        await scratch.Client.Kv.PutAsync("app/Logging/LogLevel/Default", "Warning");
        await scratch.Client.Kv.PutAsync("other/Logging", "not ours");
        var root = new ConfigurationBuilder().AddKvStore(scratch.Whole.Options, scratch.Prefix + "app/").Build();
        using var disposing = (IDisposable)root;
        root["Logging:LogLevel:Default"].Should().Be("Warning");
        root.GetChildren().Select(section => section.Key).Should().Equal("Logging");

        using var reloads = new Reloads(root);
        await scratch
            .Client.Kv.Transaction()
            .Then(Operation.Put("app/Logging/LogLevel/Default", "Debug"), Operation.Put("app/Name", "x"))
            .CommitAsync();
        await reloads.NextAsync();
        // The configuration shows both changes of the transaction at once.
        (root["Logging:LogLevel:Default"], root["name"]).Should().Be(("Debug", "x"));
        await scratch.Client.Kv.DeleteAsync("app/Name");
        await reloads.NextAsync();
        root["Name"].Should().BeNull();
    }

    [Fact]
    public async Task Keys_WithOnePath_GiveTheSettingsOfAFreshLoad()
    {
        using var scratch = new Scratch(members, Members.Ours);
        var kv = scratch.Client.Kv;
        await kv.PutAsync("app/Greeting", "hi");
        ConfigurationRoot Load() =>
            (ConfigurationRoot)
                new ConfigurationBuilder().AddKvStore(scratch.Whole.Options, scratch.Prefix + "app/").Build();
        using var root = Load();
        using var reloads = new Reloads(root);
        (string Key, string? Value)[] changes =
        [
            ("greeting", "low"),
            ("GREETING", "up"),
            ("greeting", null),
            ("Greeting/", "slash"),
            ("Greeting/", null),
            ("GREETING", null),
        ];
        foreach (var (key, value) in changes)
        {
            await (value is null ? (Task)kv.DeleteAsync("app/" + key) : kv.PutAsync("app/" + key, value));
            await reloads.NextAsync();
            using var fresh = Load();
            root.AsEnumerable().Should().Equal(fresh.AsEnumerable());
        }

        root["Greeting"].Should().Be("hi");

        root["Greeting"] = "set by the program";
        await kv.PutAsync("app/Other", "x");
        await reloads.NextAsync();
        (root["Greeting"], root["Other"]).Should().Be(("set by the program", "x"));
    }

    /// <summary>
    /// The server starts after the configuration is built. Later it runs on another port, which the watch cannot reach,
    /// and compacts a change that the watch has missed.
    /// </summary>
    [Fact]
    public async Task OptionalSource_OfAServerThatStartsLater_IsLoadedThen_AndSurvivesACompaction()
    {
        using var folder = new TestFolder();
        using var server = Members.Make(Members.Ours, folder.Combine("data"));
        var failures = 0;
        var root = new ConfigurationBuilder()
            .AddKvStore(
                new KvStoreConfigurationOptions
                {
                    Client = new KvClientOptions { Endpoints = [server.Endpoint] },
                    Prefix = "app/",
                    IsOptional = true,
                    LoadTimeout = TimeSpan.FromMilliseconds(300),
                    RetryPause = TimeSpan.FromMilliseconds(50),
                    OnFailure = _ => Interlocked.Increment(ref failures),
                }
            )
            .Build();
        using var disposing = (IDisposable)root;
        root["Name"].Should().BeNull();
        failures.Should().Be(1);

        using var reloads = new Reloads(root);
        server.Start();
        await server.UntilReadyAsync();
        await reloads.NextAsync();
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = Timeouts.Usual }
        );
        await client.Kv.PutAsync("app/Name", "first");
        await reloads.NextAsync();
        root["Name"].Should().Be("first");

        await server.KillAsync();
        var otherUrl = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var hidden = server.With("--listen-client-urls", otherUrl);
        hidden.Start();
        await hidden.UntilReadyAsync();
        using var insider = new KvClient(new KvClientOptions { Endpoints = [otherUrl], CallTimeout = Timeouts.Usual });
        await insider.Kv.PutAsync("app/Name", "second");
        // A watch may still begin at the compacted revision, so the compaction must go beyond the missed change.
        var later = await insider.Kv.PutAsync("other", "");
        await insider.Kv.CompactAsync(later.Revision);
        await hidden.TerminateAsync();
        root["Name"].Should().Be("first");

        server.Start();
        await server.UntilReadyAsync();
        await Until.TrueAsync(() => root["Name"] == "second");
    }

    [Fact]
    public void RequiredSource_OfAServerThatDoesNotAnswer_FailsTheBuild()
    {
        var nobody = FreePorts.Take(1)[0];
        var builder = new ConfigurationBuilder().AddKvStore(
            new KvStoreConfigurationOptions
            {
                Client = new KvClientOptions { Endpoints = [$"127.0.0.1:{nobody}"] },
                LoadTimeout = TimeSpan.FromMilliseconds(300),
            }
        );
        var failed = Invoking(() => builder.Build()).Should().ThrowExactly<GrpcException>().Which;
        failed.Code.Should().Be(StatusCode.DeadlineExceeded);
    }

    /// <summary>Counts the reloads of a configuration, so that each can be waited for.</summary>
    private sealed class Reloads : IDisposable
    {
        private readonly SemaphoreSlim _count = new(0);
        private readonly IDisposable _registration;

        public Reloads(IConfigurationRoot root) =>
            _registration = ChangeToken.OnChange(root.GetReloadToken, () => _count.Release());

        public async Task NextAsync() => (await _count.WaitAsync(Timeouts.Usual)).Should().BeTrue();

        public void Dispose()
        {
            _registration.Dispose();
            _count.Dispose();
        }
    }
}
