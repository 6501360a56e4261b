using System.Net;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// While the store's disk hangs, each read from it blocks a thread. The test sends more such reads than the thread pool
/// can have threads, and calls that need no disk read must still succeed.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class HangingStoreTests
{
    [Fact]
    public async Task HundredsOfReads_BlockNothingThatDoesNotNeedTheFiles()
    {
        const int Keys = 20;
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"), "--unsafe-no-fsync")
            .In(disk.Environment);
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint, new GrpcChannelOptions { RepeatsMax = 0 });
        using var http = new HttpClient { Timeout = Timeouts.Shortest };
        var patient = new CallOptions { Timeout = Timeouts.Shortest };
        await ColdKeys.WriteAsync(Keys, channel);
        var lease = await channel.UnaryAsync(
            GrpcPaths.LeaseGrant,
            new LeaseGrantRequest { TTL = 600 },
            LeaseGrantResponse.Parser
        );

        disk.HangStore();
        var reads = Enumerable
            .Range(0, Environment.ProcessorCount + 400)
            .Select(i => ReadAsync(channel, ColdKeys.Name(i % Keys), isStream: i % 4 == 0))
            .ToArray();
        await disk.UntilHeldAsync(Math.Min(Environment.ProcessorCount, LargeHostTests.ProcessorsMax) + 48);

        await channel.PutAsync("fresh", "in memory", Timeouts.Shortest);
        (await channel.GetAsync("fresh", Timeouts.Shortest)).Kvs.Single().Value.ToStringUtf8().Should().Be("in memory");
        var all = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("cold/"),
            RangeEnd = ByteString.CopyFromUtf8("cold0"),
            CountOnly = true,
        };
        (await channel.UnaryAsync(GrpcPaths.Range, all, RangeResponse.Parser, patient)).Count.Should().Be(Keys);
        var renewal = new LeaseKeepAliveRequest { ID = lease.ID };
        (await channel.UnaryAsync(GrpcPaths.LeaseKeepAlive, renewal, LeaseKeepAliveResponse.Parser, patient))
            .TTL.Should()
            .Be(600);
        (await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, patient))
            .Leader.Should()
            .NotBe(0);
        (await MetricsPage.ReadAsync(http, member))["kvstore_store_files_size_in_bytes"].Should().BePositive();
        // /readyz reads a random key, and passes if that key is still in memory. So only some checks fail.
        using var timeout = new CancellationTokenSource(Timeouts.Shortest);
        while (await ReadinessAsync(http, member) == HttpStatusCode.OK)
            timeout.Token.ThrowIfCancellationRequested();
        (await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => ReadinessAsync(http, member))))
            .Should()
            .Contain(HttpStatusCode.ServiceUnavailable);

        disk.Release();
        (await Task.WhenAll(reads))
            .Should()
            .OnlyContain(static outcome => outcome == "read" || outcome == "Unavailable: etcdserver: request timed out")
            .And.Contain("read");
    }

    private static async Task<HttpStatusCode> ReadinessAsync(HttpClient http, ServerProcess member)
    {
        using var answer = await http.GetAsync(new Uri($"http://{member.Endpoint}/readyz/serializable_read"));
        return answer.StatusCode;
    }

    private static async Task<string> ReadAsync(GrpcChannel channel, string key, bool isStream)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(key) };
        try
        {
            var answer = isStream
                ? (await channel.UnaryAsync(GrpcPaths.RangeStream, request, RangeStreamResponse.Parser)).RangeResponse
                : await channel.UnaryAsync(GrpcPaths.Range, request, RangeResponse.Parser);
            return answer.Kvs is [{ Value.Length: 32_000 }] ? "read" : "a wrong answer";
        }
        catch (GrpcException refused)
        {
            return refused.Status.ToString();
        }
    }
}
