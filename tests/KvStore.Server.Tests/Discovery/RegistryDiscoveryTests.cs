using KvStore.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests --discovery-token, with which new members find each other through a running cluster of KvStore or etcd.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RegistryDiscoveryTests
{
    private const string Folder = "/_etcd/registry/the-token/";

    public static TheoryData<string> Services => ["ours", "etcd"];

    [Theory]
    [MemberData(nameof(Services))]
    public async Task ThreeMembers_FindEachOther_AndAFourthIsToldThatItIsFull(string which)
    {
        using var folder = new TestFolder();
        using var service = await StartServiceAsync(which, folder);
        using var registry = new KvClient(service.Endpoint);
        await registry.Kv.PutAsync(Folder + "_config/size", "3");
        var members = Enumerable.Range(1, 4).Select(i => Member(folder, $"m{i}", service)).ToArray();
        try
        {
            foreach (var member in members.Take(3))
                member.Start();
            foreach (var member in members.Take(3))
                await member.UntilReadyAsync();
            using var client = new KvClient(members[0].Endpoint);
            await client.Kv.PutAsync("key", "value");
            var list = await client.Cluster.ListAsync(new MemberListRequest());
            list.Members.Select(member => member.Name).Order(StringComparer.Ordinal).Should().Equal("m1", "m2", "m3");

            // Each member registers in the same format as etcd's members.
            var written = await registry.Kv.GetRangeAsync(KeyRange.Prefix(Folder + "members/"));
            written
                .Entries.Select(entry => $"{entry.Key} {entry.Value}")
                .Order(StringComparer.Ordinal)
                .Should()
                .Equal(
                    list.Members.Select(member => $"{Folder}members/{member.ID:x} {member.Name}={member.PeerURLs[0]}")
                        .Order(StringComparer.Ordinal)
                );

            members[3].Start();
            await members[3].Process.WaitForExitAsync(Timeouts.Longer);
            members[3].Process.ExitCode.Should().Be(1);
            members[3].Process.Errors.Should().Contain("failed to join discovery cluster (discovery: cluster is full)");

            // A member that already has data does not contact the discovery service.
            await service.KillAsync();
            await members[1].KillAsync();
            members[1].Start();
            await members[1].UntilReadyAsync();
        }
        finally
        {
            foreach (var member in members)
                member.Dispose();
        }
    }

    [Fact]
    public async Task MissingOrInvalidSize_EndsTheStart()
    {
        // The cluster size from the discovery service must be validated (TOB-014 of etcd's security audit).
        using var folder = new TestFolder();
        using var service = await StartServiceAsync("ours", folder);
        using var registry = new KvClient(service.Endpoint);
        (string? Size, string Reason)[] cases =
        [
            (null, "discovery: size key not found"),
            ("many", "discovery: size key is bad"),
            ("-1", "discovery: size key is bad"),
            ("99999999999", "discovery: size key is bad"),
        ];
        foreach (var (size, reason) in cases)
        {
            if (size is not null)
                await registry.Kv.PutAsync(Folder + "_config/size", size);
            using var member = Member(folder, "m" + size, service);
            member.Start();
            await member.Process.WaitForExitAsync(Timeouts.Longer);
            (size, member.Process.ExitCode).Should().Be((size, 1));
            member.Process.Errors.Should().Contain($"failed to join discovery cluster ({reason})");
        }
    }

    [Fact]
    public async Task ServiceWithUsers_IsJoinedByNameAndPassword()
    {
        using var folder = new TestFolder();
        using var service = await StartServiceAsync("ours", folder);
        using (var registry = new KvClient(service.Endpoint))
        {
            await registry.Kv.PutAsync(Folder + "_config/size", "1");
            await registry.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "root" });
            await registry.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
            await registry.Auth.UserAddAsync(new AuthUserAddRequest { Name = "finder", Password = "secret" });
            await registry.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "registry" });
            var keys = KeyRange.Prefix(Folder);
            await registry.Auth.RoleGrantPermissionAsync(
                new AuthRoleGrantPermissionRequest
                {
                    Name = "registry",
                    Perm = new Permission
                    {
                        Key = keys.Key,
                        RangeEnd = keys.End,
                        PermType = Permission.Types.Type.Readwrite,
                    },
                }
            );
            await registry.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "finder", Role = "registry" });
            await registry.Auth.EnableAsync(new AuthEnableRequest());
        }

        using var stranger = Member(folder, "m1", service);
        stranger.Start();
        await UntilLogContainsAsync(stranger, "retry connecting to discovery service");
        await stranger.KillAsync();
        using var member = stranger.With("--discovery-user", "finder", "--discovery-password", "secret");
        member.Start();
        await member.UntilReadyAsync();
    }

    /// <summary>
    /// The discovery service requires client certificates. A member presents its own even if it does not verify the
    /// service.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task ServiceOverTls_IsJoinedWithACertificate(bool isVerified)
    {
        using var service = await ProcessCluster.StartWithTlsAsync(1);
        using var folder = new TestFolder();
        var tls = service.ClientTls();
        using (
            var registry = new KvClient(
                new KvClientOptions { Endpoints = [service.Url(service.Members[0])], Tls = tls }
            )
        )
            await registry.Kv.PutAsync(Folder + "_config/size", "1");
        using var plain = Member(folder, "m1", service.Members[0]);

        using var member = plain.With([
            "--discovery-insecure-transport=false",
            "--discovery-cert",
            tls.CertificateFile!,
            "--discovery-key",
            tls.KeyFile!,
            .. isVerified ? new[] { "--discovery-cacert", tls.CaFile! } : ["--discovery-insecure-skip-tls-verify"],
        ]);

        member.Start();
        await member.UntilReadyAsync();
    }

    [Fact]
    public async Task ServiceThatComesLater_IsWaitedFor()
    {
        using var folder = new TestFolder();
        using var service = await StartServiceAsync("ours", folder);
        using (var registry = new KvClient(service.Endpoint))
            await registry.Kv.PutAsync(Folder + "_config/size", "1");
        await service.KillAsync();
        using var member = Member(folder, "m1", service);
        member.Start();
        await UntilLogContainsAsync(member, "retry connecting to discovery service");
        service.Start();
        await member.UntilReadyAsync();
    }

    private static async Task<ServerProcess> StartServiceAsync(string which, TestFolder folder)
    {
        var service = ServerProcess.OneMember(
            which == "ours" ? Checkout.Server : Checkout.Etcd,
            folder.Combine("service")
        );
        service.Start();
        await service.UntilReadyAsync();
        return service;
    }

    /// <summary>Creates a member whose flags name the discovery service but no peers.</summary>
    private static ServerProcess Member(TestFolder folder, string name, ServerProcess service)
    {
        var ports = FreePorts.Take(2);
        var client = $"http://127.0.0.1:{ports[0]}";
        var peer = $"http://127.0.0.1:{ports[1]}";
        return new ServerProcess(
            Checkout.Server,
            name,
            ports[0],
            ports[1],
            [
                "--name",
                name,
                "--data-dir",
                folder.Combine(name),
                "--listen-client-urls",
                client,
                "--advertise-client-urls",
                client,
                "--listen-peer-urls",
                peer,
                "--initial-advertise-peer-urls",
                peer,
                "--discovery-token",
                "the-token",
                "--discovery-endpoints",
                service.Endpoint,
            ]
        );
    }

    private static Task UntilLogContainsAsync(ServerProcess member, string words) =>
        Until.TrueAsync(
            () => member.Process.Errors.Contains(words, StringComparison.Ordinal),
            Timeouts.Longer,
            TimeSpan.FromMilliseconds(20)
        );
}
