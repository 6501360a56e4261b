using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

public sealed class RefusalReasonTests
{
    [Fact]
    public async Task SuspendedMember_SendsACode_AndTheTextThatReleasedClientsRead()
    {
        await using var host = await ApiHost.StartAsync();
        host.Member.Status = host.Member.Status with { Suspension = Suspension.ForDisk };

        var refused = await host.FailureAsync("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("key") });

        (refused.Code, refused.Trailers["kv-reason"]).Should().Be((StatusCode.Unavailable, "suspended"));
        refused.Message.Should().StartWith("kvstore: this member has stopped serving: ");
    }
}
