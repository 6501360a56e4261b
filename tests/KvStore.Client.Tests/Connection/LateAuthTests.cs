using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// A client with a password makes its first call while authentication is off. Once authentication is on, the client
/// must log in at the first refusal, for every kind of call.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LateAuthTests
{
    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task AuthIsEnabledLater_WithPasswords_EveryKindOfCallLogsIn(string which)
    {
        using var folder = new TestFolder();
        using var server = Members.Make(which, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        await EveryKindOfCallLogsInAsync(
            new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = Timeouts.Usual }
        );
    }

    /// <summary>
    /// The certificate's common name is not a user, so the client gets its permissions only by logging in.
    /// </summary>
    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task AuthIsEnabledLater_WithCertificatesToo_EveryKindOfCallLogsIn(string which)
    {
        using var cluster = await ProcessCluster.StartAsync(
            new()
            {
                Members = 1,
                Program = Members.ProgramOf(which),
                HasTls = true,
            }
        );
        var server = cluster.Members[0];
        await EveryKindOfCallLogsInAsync(
            new KvClientOptions
            {
                Endpoints = ["https://" + server.Endpoint],
                Tls = cluster.ClientTls(),
                CallTimeout = Timeouts.Usual,
            }
        );
    }

    private static async Task EveryKindOfCallLogsInAsync(KvClientOptions options)
    {
        var known = options with { User = "user", Password = "secret" };
        using var reading = new KvClient(known);
        using var watching = new KvClient(known);
        using var renewing = new KvClient(known);
        using var ruling = new KvClient(options with { User = "root", Password = "root" });
        foreach (var client in new[] { reading, watching, renewing, ruling })
            await client.Kv.PutAsync("own/a", "1");
        await using var before = await watching.Watch.StartAsync("own/a", cancellationToken: Limits.Patient());
        var lease = await renewing.Lease.GrantAsync(new LeaseGrantRequest { TTL = 600 });
        using (var root = new KvClient(options with { User = "root", Password = "root" }))
            await Users.EnableAsync(root);

        await using var after = await watching.Watch.StartAsync("own/a", cancellationToken: Limits.Patient());
        await reading.Kv.PutAsync("own/a", "2");
        foreach (var watch in new[] { before, after })
            (await watch.ReadAsync(Limits.Patient()))
                .Events.Should()
                .ContainSingle()
                .Which.Entry.Value.ToString()
                .Should()
                .Be("2");
        (await renewing.Lease.KeepAliveOnceAsync(lease.ID, Limits.Patient())).TTL.Should().Be(600);
        (await ruling.Auth.UserListAsync(new AuthUserListRequest())).Users.Should().Equal("root", "user");

        var refused = (
            await Awaiting(() => reading.Kv.PutAsync("other", "1")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, refused.Message).Should().Be((StatusCode.PermissionDenied, "etcdserver: permission denied"));
        var unwatched = (
            await Awaiting(() => watching.Watch.StartAsync("other", cancellationToken: Limits.Patient()))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        unwatched.Code.Should().Be(StatusCode.PermissionDenied);
    }
}
