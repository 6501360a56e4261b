using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using WatchCall = KvStore.Grpc.Client.DuplexCall<
    KvStore.Protocol.Etcd.WatchRequest,
    KvStore.Protocol.Etcd.WatchResponse
>;

namespace KvStore.Api.Tests;

/// <summary>An open call ends with its user's permission, and only then (W13 in failures.md).</summary>
public sealed class OpenWatchTests
{
    private const string Denied = "etcdserver: permission denied";

    private static readonly ByteString _key = Bytes("k/1");

    private static readonly Permission _keys = new() { Key = Bytes("k/"), RangeEnd = Bytes("k0") };

    /// <summary>The ways in which the user "reader" loses its permission, by their methods.</summary>
    private static readonly Dictionary<string, IMessage> _losses = new()
    {
        ["UserDelete"] = new AuthUserDeleteRequest { Name = "reader" },
        ["UserRevokeRole"] = new AuthUserRevokeRoleRequest { Name = "reader", Role = "reads" },
        ["RoleDelete"] = new AuthRoleDeleteRequest { Role = "reads" },
        ["RoleRevokePermission"] = new AuthRoleRevokePermissionRequest
        {
            Role = "reads",
            Key = _keys.Key,
            RangeEnd = _keys.RangeEnd,
        },
        ["RoleGrantPermission"] = new AuthRoleGrantPermissionRequest
        {
            Name = "reads",
            Perm = new Permission(_keys) { PermType = Permission.Types.Type.Write },
        },
    };

    public static TheoryData<string> Losses => [.. _losses.Keys];

    [Theory]
    [MemberData(nameof(Losses))]
    public async Task Watch_WhosePermissionEnds_GetsNoLaterEvent(string loss)
    {
        await using var host = await AuthHost.StartAsync();
        using var watch = await WatchAsync(host, "reader", _key);

        await AsRootAsync(host, loss, _losses[loss]);
        await PutAsync(host, _key);

        (await EndOfAsync(watch.MoveNextAsync().AsTask())).Should().Be($"PermissionDenied: {Denied}");
    }

    [Fact]
    public async Task Watch_WithoutAUser_EndsWhenAuthenticationIsSwitchedOn()
    {
        await using var host = await AuthHost.StartAsync();
        await AsRootAsync(host, "AuthDisable", new AuthDisableRequest());
        using var watch = await WatchAsync(host, "nobody", _key);

        await host.CallAsync<AuthEnableResponse>("nobody", "Auth/AuthEnable", new AuthEnableRequest());

        (await EndOfAsync(watch.MoveNextAsync().AsTask())).Should().Be($"PermissionDenied: {Denied}");
    }

    [Fact]
    public async Task Stream_WithADeniedAndAnAllowedWatcher_LosesOnlyTheFirst()
    {
        await using var host = await AuthHost.StartAsync();
        var other = new Permission { Key = Bytes("other") };
        await AsRootAsync(
            host,
            "RoleGrantPermission",
            new AuthRoleGrantPermissionRequest { Name = "reads", Perm = other }
        );
        using var watch = await WatchAsync(host, "reader", _key, other.Key);

        await AsRootAsync(host, "RoleRevokePermission", _losses["RoleRevokePermission"]);
        await PutAsync(host, _key);
        await PutAsync(host, other.Key);

        var canceled = await NextAsync(watch);
        (canceled.WatchId, canceled.Canceled, canceled.Created).Should().Be((0L, true, false));
        canceled.CancelReason.Should().Be($"rpc error: code = PermissionDenied desc = {Denied}");
        (await NextAsync(watch)).Events.Single().Kv.Key.Should().Equal(other.Key);
    }

    [Fact]
    public async Task Watch_ThatIsStillAllowed_GetsEachEventOnce_AlsoWithoutAValidToken()
    {
        var time = new FakeTimeProvider();
        var tokens = new SimpleTokens(time, TimeSpan.FromMinutes(5));
        await using var host = await AuthHost.StartAsync(ApiHost.SecurityWith(tokens));
        using var watch = await WatchAsync(host, "reader", _key);
        time.Advance(TimeSpan.FromHours(1));
        await host.LogInAsync("root");
        (string Method, IMessage Request)[] changes =
        [
            ("UserDelete", new AuthUserDeleteRequest { Name = "plain" }),
            ("RoleDelete", new AuthRoleDeleteRequest { Role = "writes" }),
            ("UserChangePassword", new AuthUserChangePasswordRequest { Name = "reader", Password = "other" }),
            ("UserGrantRole", new AuthUserGrantRoleRequest { User = "reader", Role = "root" }),
            ("RoleDelete", new AuthRoleDeleteRequest { Role = "reads" }),
            ("AuthDisable", new AuthDisableRequest()),
        ];

        foreach (var (method, request) in changes)
        {
            await AsRootAsync(host, method, request);
            var revision = await PutAsync(host, _key);
            (await NextAsync(watch)).Events.Single().Kv.ModRevision.Should().Be(revision, method);
        }

        await AsRootAsync(host, "AuthEnable", new AuthEnableRequest());
        await host.LogInAsync("root");
        var last = await PutAsync(host, _key);
        (await NextAsync(watch)).Events.Single().Kv.ModRevision.Should().Be(last);
    }

    [Fact]
    public async Task Observer_WhoseUserIsDeleted_GetsNoLaterValue()
    {
        await using var host = await AuthHost.StartAsync();
        using var observer = host.Api.Channel.OpenStream(GrpcPaths.ElectionObserve, OptionsOf(host, "reader"));
        await observer.WriteAsync(new LeaderRequest { Name = Bytes("k") }.ToByteArray());
        (await observer.MoveNextAsync()).Should().BeTrue();
        var leader = LeaderResponse.Parser.ParseFrom(observer.Current.Span).Kv.Key;

        await AsRootAsync(host, "UserDelete", _losses["UserDelete"]);
        await PutAsync(host, leader);

        // If the observer's watch begins only after the deletion, the error has the prefix of a refused watch.
        (await EndOfAsync(observer.MoveNextAsync().AsTask())).Should().StartWith("Unknown: ").And.EndWith(Denied);
    }

    [Fact]
    public async Task Snapshot_WhoseUserIsNoLongerRoot_Ends()
    {
        await using var host = await AuthHost.StartAsync();
        // The snapshot is larger than the buffers on its way.
        for (var i = 0; i < 32; i++)
        {
            var large = new PutRequest { Key = Bytes($"large/{i}"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
            await host.CallAsync<PutResponse>("root", "KV/Put", large);
        }

        await AsRootAsync(host, "UserGrantRole", new AuthUserGrantRoleRequest { User = "plain", Role = "root" });
        using var snapshot = host.Api.Channel.OpenStream(
            ApiHost.Path("Maintenance/Snapshot"),
            OptionsOf(host, "plain")
        );
        await snapshot.WriteAsync(new SnapshotRequest().ToByteArray());
        (await snapshot.MoveNextAsync()).Should().BeTrue();

        await AsRootAsync(host, "UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "plain", Role = "root" });

        (await EndOfAsync(ReadAllAsync())).Should().Be($"PermissionDenied: {Denied}");

        async Task ReadAllAsync()
        {
            while (await snapshot.MoveNextAsync()) { }
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static CallOptions OptionsOf(AuthHost host, string caller) =>
        new() { Headers = host.As(caller), Timeout = Timeouts.Usual };

    private static async Task AsRootAsync(AuthHost host, string method, IMessage request) =>
        await host.Api.Channel.UnaryAsync(
            ApiHost.Path($"Auth/{method}"),
            request.ToByteArray(),
            OptionsOf(host, "root")
        );

    private static async Task<long> PutAsync(AuthHost host, ByteString key) =>
        (await host.CallAsync<PutResponse>("root", "KV/Put", new PutRequest { Key = key })).Header.Revision;

    private static async Task<WatchCall> WatchAsync(AuthHost host, string caller, params ByteString[] keys)
    {
        var watch = host.Api.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            OptionsOf(host, caller)
        );
        foreach (var key in keys)
        {
            await watch.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key } });
            (await NextAsync(watch)).Canceled.Should().BeFalse();
        }

        return watch;
    }

    private static async Task<WatchResponse> NextAsync(WatchCall watch)
    {
        (await watch.MoveNextAsync()).Should().BeTrue();
        return watch.Current;
    }

    private static async Task<string> EndOfAsync(Task reading) =>
        (await Assert.ThrowsAsync<GrpcException>(() => reading)).Status.ToString();
}
