using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>As in etcd, a watch is authorized only once, when it is created (W13 in failures.md).</summary>
public sealed class OpenWatchTests
{
    private static readonly ByteString _key = ByteString.CopyFromUtf8("k/1");

    [Fact]
    public async Task Watch_WhileItsUserIsChangedAndDeleted_GetsEachEventOnce()
    {
        await using var host = await AuthHost.StartAsync();
        var options = new CallOptions { Headers = host.As("reader"), Timeout = TimeSpan.FromMinutes(1) };
        using var watch = host.Api.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            options
        );
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = _key } };
        await watch.WriteAsync(create);
        (await NextAsync(watch)).Canceled.Should().BeFalse();
        (string Method, IMessage Request)[] changes =
        [
            ("Auth/UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "reader", Role = "reads" }),
            ("Auth/RoleDelete", new AuthRoleDeleteRequest { Role = "reads" }),
            ("Auth/UserChangePassword", new AuthUserChangePasswordRequest { Name = "reader", Password = "other" }),
            ("Auth/UserDelete", new AuthUserDeleteRequest { Name = "reader" }),
        ];

        foreach (var (method, request) in changes)
        {
            await host.Api.Channel.UnaryAsync(
                ApiHost.Path(method),
                request.ToByteArray(),
                new CallOptions { Headers = host.As("root") }
            );
            // After the change to its user, the stream cannot create a new watcher. Its existing watcher still gets
            // events.
            await watch.WriteAsync(create);
            (await NextAsync(watch)).Canceled.Should().BeTrue(method);

            var put = await host.CallAsync<PutResponse>("root", "KV/Put", new PutRequest { Key = _key });
            (await NextAsync(watch))
                .Events.Select(static change => change.Kv.ModRevision)
                .Should()
                .Equal(put.Header.Revision);
            await watch.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            var progress = await NextAsync(watch);
            (progress.WatchId, progress.Canceled, progress.Header.Revision)
                .Should()
                .Be((-1L, false, put.Header.Revision));
        }
    }

    private static async Task<WatchResponse> NextAsync(DuplexCall<WatchRequest, WatchResponse> watch)
    {
        (await watch.MoveNextAsync()).Should().BeTrue();
        return watch.Current;
    }
}
