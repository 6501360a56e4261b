using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Grpc;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Integrations.Tests;

public sealed class DataProtectionTests : ApplicationFixture
{
    private XmlKeyManager Keys => (XmlKeyManager)Instance().GetRequiredService<IKeyManager>();

    [Fact]
    public void Instances_ShareKeysAndRevocations()
    {
        var cookie = Protector().Protect("user");
        Protector().Unprotect(cookie).Should().Be("user");
        Keys.RevokeKey(Keys.GetAllKeys().Single().KeyId);
        Invoking(() => Protector().Unprotect(cookie)).Should().Throw<CryptographicException>().WithMessage("*revoked*");
    }

    [Fact]
    public async Task Outage_LoadedKeysWorkAndANewInstanceFails()
    {
        var running = Protector();
        var cookie = running.Protect("user");
        // After it has created the first key, Data Protection reloads its key ring at the next call. This call does
        // that before the outage.
        running.Unprotect(cookie);
        await Server.StopAsync();
        running.Unprotect(cookie).Should().Be("user");
        Invoking(() => Protector(Impatience).Protect("user"))
            .Should()
            .Throw<CryptographicException>()
            .WithInnerException<GrpcException>();
        await Server.RestartAsync();
        Protector().Unprotect(cookie).Should().Be("user");
    }

    [Fact]
    public async Task Outage_DoesNotHoldUpTheStartOfAHost_AndTheKeysAreReadLater()
    {
        await Server.StopAsync();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder
            .Services.AddKvClient(new KvClientOptions { Endpoints = [Server.Endpoint], CallTimeout = null })
            .AddDataProtection()
            .PersistKeysToKvStore();
        using var host = builder.Build();

        await Task.Run(() => host.StartAsync()).WaitAsync(Patience);

        await Server.RestartAsync();
        var protector = host.Services.GetDataProtector("test");
        protector.Unprotect(protector.Protect("user")).Should().Be("user");
    }

    [Fact]
    public async Task DeleteKeys_RemovesOnlyTheChosenOnes()
    {
        var now = DateTimeOffset.UtcNow;
        var old = Keys.CreateNewKey(now, now.AddDays(1));
        var kept = Keys.CreateNewKey(now, now.AddDays(2));
        Keys.DeleteKeys(key => key.KeyId == old.KeyId).Should().BeTrue();
        (await Client.Kv.GetRangeAsync(KeyRange.All))
            .Entries.Single()
            .Key.ToString()
            .Should()
            .StartWith($"data-protection/key-{kept.KeyId}");
    }

    [Theory]
    [InlineData("not XML", "", 1)]
    [InlineData("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;", "</a>", 1)]
    [InlineData("<a>", "</a>", 10_000)]
    public async Task DamagedElement_IsAnErrorThatNamesItsKey(string open, string close, int depth)
    {
        await Client.Kv.PutAsync(
            "data-protection/bad",
            string.Concat(Enumerable.Repeat(open, depth).Concat(Enumerable.Repeat(close, depth)))
        );
        Invoking(() => Keys.GetAllKeys()).Should().Throw<InvalidDataException>().WithMessage("*data-protection/bad*");
    }

    private IDataProtector Protector(TimeSpan? callTimeout = null) => Instance(callTimeout).GetDataProtector("cookies");

    private IServiceProvider Instance(TimeSpan? callTimeout = null) =>
        NewInstance(services => services.AddDataProtection().PersistKeysToKvStore(), callTimeout);
}
