using System.IO.Compression;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>Clients may compress their requests with gzip, as with etcd.</summary>
public sealed class CompressedCallTests : IAsyncLifetime
{
    private static readonly (string, string) _gzip = ("grpc-encoding", "gzip");

    private ApiHost _host = null!;
    private PlainCaller _caller = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync();
        _caller = new PlainCaller(_host.Http.BaseAddress!.Port);
    }

    public async ValueTask DisposeAsync()
    {
        _caller.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4_070)]
    [InlineData(1_500_000)]
    public async Task Put_Compressed_StoresWhatWasMeant(int length)
    {
        var put = KvServiceTests.Put("k", new string('v', length));
        var answer = await _caller.SendAsync("KV/Put", Compressed(put.ToByteArray()), _gzip);
        answer.Read<PutResponse>().Header.Revision.Should().Be(2);
        // A message may be uncompressed even though the call's header names gzip.
        var range = await _caller.CallAsync("KV/Range", new RangeRequest { Key = put.Key }, _gzip);
        range.Read<RangeResponse>().Kvs.Single().Value.Should().Equal(put.Value);
    }

    /// <summary>
    /// The message has a few kilobytes when compressed, and exceeds the size limit when decompressed.
    /// </summary>
    [Fact]
    public async Task Message_ThatGrowsTooLarge_IsRefused()
    {
        var answer = await _caller.SendAsync("KV/Put", Compressed(new byte[3_000_000]), _gzip);
        (answer.Status, answer.Message)
            .Should()
            .Be(("8", "grpc: received message after decompression larger than max 2097152"));
    }

    /// <summary>
    /// Sends every truncation of a gzip message, including the empty one, and bytes that are not gzip at all.
    /// </summary>
    [Fact]
    public async Task Message_ThatIsDamaged_IsRefusedAndDoesNothing()
    {
        var whole = Zip(KvServiceTests.Put("k", new string('v', 100)).ToByteArray());
        foreach (
            var damaged in Enumerable
                .Range(0, whole.Length)
                .Select(length => whole[..length])
                .Append("this is no gzip, whatever it says"u8.ToArray())
        )
        {
            var answer = await _caller.SendAsync("KV/Put", Flagged(damaged), _gzip);
            answer.Status.Should().Be("13");
            answer.Message.Should().StartWith("grpc: failed to decompress the message: ");
        }

        _host.Member.Proposals.Should().Be(0);
    }

    private static byte[] Compressed(byte[] message) => Flagged(Zip(message));

    private static byte[] Zip(byte[] message)
    {
        using var output = new MemoryStream();
        using (var gzip = new GZipStream(output, CompressionLevel.Fastest))
            gzip.Write(message);
        return output.ToArray();
    }

    private static byte[] Flagged(byte[] message)
    {
        var body = Http2Wire.Message(message);
        body[0] = 1;
        return body;
    }
}
