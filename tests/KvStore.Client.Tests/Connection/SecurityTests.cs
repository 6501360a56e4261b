using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Passwords and certificates against real servers.</summary>
[Trait("Tier", "e2e")]
public sealed class SecurityTests
{
    /// <summary>On a busy machine, hashing a password at the usual cost can outlast a short-lived token.</summary>
    private const string QuickHashes = "--bcrypt-cost=4";

    /// <summary>
    /// Simple tokens live in memory, so a restart invalidates them. A write and a running watch must get new tokens
    /// automatically, and forbidden calls must still be refused.
    /// </summary>
    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task Token_ThatTheServerHasForgotten_IsRenewed(string which)
    {
        using var folder = new TestFolder();
        using var server = Members.Make(which, folder.Combine("data"));
        server.Start();
        await server.UntilReadyAsync();
        var options = new KvClientOptions
        {
            Endpoints = [server.Endpoint],
            CallTimeout = Timeouts.Usual,
            User = "user",
            Password = "secret",
        };
        using (var open = new KvClient(server.Endpoint))
            await Users.EnableAsync(open);

        using var client = new KvClient(options);
        await using var watch = await client.Watch.StartAsync(
            KeyRange.Prefix("own/"),
            cancellationToken: Limits.Patient()
        );
        var before = await client.Kv.PutAsync("own/a", "1");
        await server.KillAsync();
        server.Start();
        var seen = (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle().Which;
        seen.Entry.ModRevision.Should().Be(before.Revision);
        (await client.Kv.GetAsync("own/a"))!.Value.ToString().Should().Be("1");
        var after = await client.Kv.PutAsync("own/a", "2");
        (await watch.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Entry.ModRevision.Should()
            .Be(after.Revision);

        var refused = (
            await Awaiting(() => client.Kv.PutAsync("other", "1")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, refused.Message).Should().Be((StatusCode.PermissionDenied, "etcdserver: permission denied"));
        var unwatched = (
            await Awaiting(() => client.Watch.StartAsync("other", cancellationToken: Limits.Patient()))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        unwatched.Code.Should().Be(StatusCode.PermissionDenied);
        using var stranger = new KvClient(options with { Password = "wrong" });
        await Awaiting(() => stranger.Kv.GetAsync("own/a")).Should().ThrowExactlyAsync<GrpcException>();
    }

    /// <summary>
    /// A streaming call is also retried with a new token, provided that it has received no response yet.
    /// </summary>
    [Fact]
    public async Task Token_ThatHasEnded_IsRenewedForStreams()
    {
        using var folder = new TestFolder();
        using var server = Members.Make(Members.Ours, folder.Combine("data"), "--auth-token-ttl=3", QuickHashes);
        server.Start();
        await server.UntilReadyAsync();
        using (var open = new KvClient(server.Endpoint))
            await Users.EnableAsync(open);
        var options = new KvClientOptions
        {
            Endpoints = [server.Endpoint],
            CallTimeout = Timeouts.Usual,
            User = "root",
            Password = "root",
        };
        using var other = new KvClient(options);
        await other.Kv.PutAsync("own/a", "1");
        var clients = Enumerable.Range(0, 3).Select(_ => new KvClient(options)).ToList();
        try
        {
            foreach (var client in clients)
                await client.Kv.GetAsync("own/a");
            using var end = new PeriodicTimer(TimeSpan.FromSeconds(5));
            await end.WaitForNextTickAsync();

            var range = KeyRange.Prefix("own/");
            var pieces = await FirstAsync(
                clients[0]
                    .Kv.RangeStreamAsync(new RangeRequest { Key = range.Key, RangeEnd = range.End }, Limits.Patient())
            );
            pieces.Kvs.Should().ContainSingle().Which.Value.ToStringUtf8().Should().Be("1");
            (await FirstAsync(clients[1].Maintenance.SnapshotAsync(Limits.Patient()))).Blob.Should().NotBeEmpty();
            var lease = await other.Lease.GrantAsync(new LeaseGrantRequest { TTL = 60 });
            await other.Election.CampaignAsync(
                new CampaignRequest
                {
                    Name = ByteString.CopyFromUtf8("own/e"),
                    Lease = lease.ID,
                    Value = ByteString.CopyFromUtf8("led"),
                }
            );
            var observed = await FirstAsync(
                clients[2]
                    .Election.ObserveAsync(
                        new LeaderRequest { Name = ByteString.CopyFromUtf8("own/e") },
                        Limits.Patient()
                    )
            );
            observed.Kv.Value.ToStringUtf8().Should().Be("led");

            using var stranger = new KvClient(options with { Password = "wrong" });
            await Awaiting(() => FirstAsync(stranger.Maintenance.SnapshotAsync(Limits.Patient())))
                .Should()
                .ThrowExactlyAsync<GrpcException>();
        }
        finally
        {
            clients.ForEach(static client => client.Dispose());
        }
    }

    /// <summary>
    /// The client keeps working when its token expires, and when a change of users outdates the token.
    /// </summary>
    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task Token_ThatEndsOrIsOutdated_IsRenewed(string which)
    {
        using var folder = new TestFolder();
        using var server = Members.Make(which, folder.Combine("data"), "--auth-token-ttl=4", QuickHashes);
        server.Start();
        await server.UntilReadyAsync();
        using var root = new KvClient(
            new KvClientOptions
            {
                Endpoints = [server.Endpoint],
                CallTimeout = Timeouts.Usual,
                User = "root",
                Password = "root",
            }
        );
        using (var open = new KvClient(server.Endpoint))
            await Users.EnableAsync(open);
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [server.Endpoint],
                CallTimeout = Timeouts.Usual,
                User = "user",
                Password = "secret",
            }
        );
        await client.Kv.PutAsync("own/a", "1");
        await root.Auth.UserAddAsync(new AuthUserAddRequest { Name = "other", Password = "other" });
        await client.Kv.PutAsync("own/a", "2");
        using var end = new PeriodicTimer(TimeSpan.FromSeconds(6));
        await end.WaitForNextTickAsync();
        await client.Kv.PutAsync("own/a", "3");
        (await client.Kv.GetAsync("own/a"))!.Version.Should().Be(3);

        await root.Auth.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = "user", Role = "owner" });
        var refused = (
            await Awaiting(() => client.Kv.PutAsync("own/a", "4")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, refused.Message).Should().Be((StatusCode.PermissionDenied, "etcdserver: permission denied"));
    }

    [Fact]
    public async Task MutualTls_WithCertificatesFromFiles_IsAnswered_AndWithoutIsNot()
    {
        using var folder = new TestFolder();
        var certificates = folder.Combine("certs");
        await TestCertificates.MakeAsync(certificates, "ca");
        await TestCertificates.MakeAsync(certificates, "client", "client");
        await TestCertificates.MakeAsync(certificates, "member", "m1", "127.0.0.1,localhost");
        string File(string name) => Path.Combine(certificates, name);
        string[] flags =
        [
            "--cert-file",
            File("m1.crt"),
            "--key-file",
            File("m1.key"),
            "--client-cert-auth",
            "--trusted-ca-file",
            File("ca.crt"),
            "--peer-cert-file",
            File("m1.crt"),
            "--peer-key-file",
            File("m1.key"),
            "--peer-client-cert-auth",
            "--peer-trusted-ca-file",
            File("ca.crt"),
        ];
        using var cluster = await ProcessCluster.StartAsync(
            new()
            {
                Members = 1,
                HasHttpsUrls = true,
                Flags = _ => flags,
            }
        );
        var server = cluster.Members[0];
        var tls = new TlsClientOptions
        {
            CaFile = File("ca.crt"),
            CertificateFile = File("client.crt"),
            KeyFile = File("client.key"),
        };
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = ["https://" + server.Endpoint],
                Tls = tls,
                CallTimeout = Timeouts.Usual,
            }
        );
        await using var watch = await client.Watch.StartAsync("key", cancellationToken: Limits.Patient());
        await client.Kv.PutAsync("key", "value");
        (await watch.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Key.ToString()
            .Should()
            .Be("key");

        using var nameless = new KvClient(
            new KvClientOptions
            {
                Endpoints = ["https://" + server.Endpoint],
                Tls = tls with { CertificateFile = null, KeyFile = null },
                CallTimeout = Timeouts.Usual,
            }
        );
        await Awaiting(() => nameless.Kv.PutAsync("key", "value"))
            .Should()
            .ThrowExactlyAsync<KvConfigurationException>();
        (await client.Kv.GetAsync("key"))!.Version.Should().Be(1);
    }

    private static async Task<T> FirstAsync<T>(IAsyncEnumerable<T> answers)
    {
        await foreach (var answer in answers)
            return answer;
        throw new InvalidOperationException("nothing was answered");
    }
}
