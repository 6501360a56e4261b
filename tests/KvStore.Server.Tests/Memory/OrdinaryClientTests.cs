using System.IO.Compression;
using System.Net;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Clients that keep to the limits of the manual are served, although other clients use the member's memory.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class OrdinaryClientTests
{
    [Fact]
    public async Task AdmittedConnections_OutlastLargeCalls()
    {
        using var cluster = await StartAsync([128]);
        var channel = cluster.OpenChannel(0);
        var value = Noise(1_000_000);
        for (var key = 0; key < 4; key++)
            await PutAsync(channel, $"k{key}", value);
        var watch = new WatchRequest { CreateRequest = new() { Key = Bytes("quiet") } }.ToByteArray();
        var wires = new List<Http2Wire>();
        try
        {
            while (wires.Count < 720)
            {
                wires.Add(await Http2Wire.ConnectAsync(cluster.Members[0].ClientPort));
                await wires[^1]
                    .SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, FloodedMember.Watch, watch, isLast: false)]);
                await wires[^1].UntilAsync(Http2Frame.Data);
            }

            for (var round = 0; round < 5; round++)
                await Task.WhenAll(
                    RangeAsync(channel, All("k")),
                    PutAsync(channel, "k0", value),
                    PutAsync(channel, "k1", value)
                );

            cluster.Members[0].Process.Errors.Should().NotContain("not enough memory for all clients");
        }
        finally
        {
            wires.ForEach(static wire => wire.Dispose());
        }
    }

    /// <summary>
    /// The size of a compressed request is known only after decompression. The memory admits two of these writes at a
    /// time.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(40_000)]
    public async Task CompressedWrites_WaitForMemory(int noiseBytes)
    {
        using var cluster = await StartAsync([64]);
        var value = ByteString.CopyFrom([.. Noise(noiseBytes), .. new byte[500_000 - noiseBytes]]);
        await PutAsync(cluster.OpenChannel(0), "first", value);
        var message = Compressed(new PutRequest { Key = Bytes("k"), Value = value });
        using var http = new HttpClient
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        http.DefaultRequestHeaders.Add("grpc-encoding", "gzip");
        http.DefaultRequestHeaders.Add("te", "trailers");

        var statuses = await Task.WhenAll(
            Enumerable
                .Range(0, 20)
                .Select(async _ =>
                {
                    using var content = new ByteArrayContent(message)
                    {
                        Headers = { ContentType = new("application/grpc") },
                    };
                    using var response = await http.PostAsync(
                        new Uri($"http://{cluster.Members[0].Endpoint}{FloodedMember.Put}"),
                        content
                    );
                    return response
                        .Headers.Concat(response.TrailingHeaders)
                        .Single(static header => header.Key == "grpc-status")
                        .Value.Single();
                })
        );

        statuses.Should().OnlyContain(static status => status == "0");
        var stored = (await RangeAsync(cluster.OpenChannel(0), All("k"))).Kvs.Single();
        (stored.Version, stored.Value.Equals(value)).Should().Be((20, true));
    }

    private static byte[] Compressed(PutRequest put)
    {
        using var output = new MemoryStream();
        using (var gzip = new GZipStream(output, CompressionLevel.Optimal))
            gzip.Write(put.ToByteArray());
        var message = Http2Wire.Message(output.ToArray());
        message[0] = 1;
        return message;
    }
}
