using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the HTTP/1.1 chunks of a watch through the JSON gateway. Some clients, such as Python's etcd3gw, parse each
/// chunk as one message.
/// </summary>
public sealed class GatewayChunkTests
{
    private const string Create = """{"create_request":{"key":"aw=="}}""";

    [Fact]
    public async Task Event_OfAnySize_IsOneChunk()
    {
        await using var host = await ApiHost.StartAsync();
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, host.Http.BaseAddress!.Port);
        await using var connection = client.GetStream();
        await connection.WriteAsync(
            Encoding.ASCII.GetBytes(
                $"POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: {Create.Length}\r\n\r\n{Create}"
            )
        );
        while (await LineAsync(connection) != "")
        {
            // Skips the response headers.
        }

        (await ChunkAsync(connection) is { } created && created.GetProperty("created").GetBoolean()).Should().BeTrue();
        foreach (var length in new[] { 1, 1_500, 2_900, 4_096, 10_000, 100_000, 1_000_000 })
        {
            await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", new string('v', length)));
            var changed = await ChunkAsync(connection);
            changed
                .GetProperty("events")[0]
                .GetProperty("kv")
                .GetProperty("value")
                .GetBytesFromBase64()
                .Length.Should()
                .Be(length);
        }
    }

    /// <summary>Reads one chunk, which must be a complete JSON document, and returns its "result" property.</summary>
    private static async Task<JsonElement> ChunkAsync(Stream connection)
    {
        var chunk = new byte[
            int.Parse(await LineAsync(connection), NumberStyles.HexNumber, CultureInfo.InvariantCulture)
        ];
        await connection.ReadExactlyAsync(chunk);
        (await LineAsync(connection)).Should().Be("");
        using var document = JsonDocument.Parse(chunk);
        return document.RootElement.GetProperty("result").Clone();
    }

    private static async Task<string> LineAsync(Stream connection)
    {
        var line = new StringBuilder();
        var next = new byte[1];
        while (true)
        {
            await connection.ReadExactlyAsync(next);
            if (next[0] == '\n')
                return line.ToString().TrimEnd('\r');
            line.Append((char)next[0]);
        }
    }
}
