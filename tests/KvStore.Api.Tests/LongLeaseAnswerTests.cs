using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class LongLeaseAnswerTests
{
    private const long Lease = long.MaxValue;

    /// <summary>
    /// Each response has about 400 kB, so the server's memory budget for responses holds only one of them at a time.
    /// </summary>
    [Theory]
    [InlineData("Lease/LeaseLeases")]
    [InlineData("Lease/LeaseTimeToLive")]
    public async Task LongList_WaitsForMemory(string method)
    {
        var answers = new SharedBudget(500_000, TimeProvider.System);
        await using var host = await ApiHost.StartAsync(answers: answers);
        for (var id = 0; id < 30_000; id++)
            host.Member.Apply(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = Lease - id, TTL = 3600 });
        for (var key = 0; key < 400; key++)
            host.Member.Apply(
                CommandKind.Put,
                new PutRequest { Key = ByteString.CopyFromUtf8($"{key}".PadRight(1000, '.')), Lease = Lease }
            );
        var request =
            method == "Lease/LeaseLeases" ? [] : new LeaseTimeToLiveRequest { ID = Lease, Keys = true }.ToByteArray();
        using var unread = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);

        await unread.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(1, ApiHost.Path(method), request),
            .. Http2Wire.Call(3, ApiHost.Path(method), request),
        ]);

        await Until.TrueAsync(
            () => answers.Waiting != 0,
            TimeSpan.FromSeconds(30),
            interval: TimeSpan.FromMilliseconds(5)
        );
        answers.HeldBytes.Should().BeLessThanOrEqualTo(500_000);
    }
}
