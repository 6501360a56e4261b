using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Clients of the JSON gateway that close their sending side, or the whole connection.</summary>
[Trait("Tier", "e2e")]
public sealed class HalfCloseTests : IAsyncLifetime
{
    private const string LockRequest = """{"name":"bA=="}""";

    /// <summary>
    /// A range request for the keys of the holder and the waiters of the lock "l": from "l/" to "l0", in base64.
    /// </summary>
    private const string Queue = """{"key":"bC8=","range_end":"bDA="}""";

    private readonly TestFolder _folder = new();
    private readonly ServerProcess _member;

    public HalfCloseTests() => _member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));

    public async ValueTask InitializeAsync()
    {
        _member.Start();
        await _member.UntilReadyAsync();
    }

    public ValueTask DisposeAsync()
    {
        _member.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>`curl --http2`, Java's client and many setups of nginx offer an upgrade with each request.</summary>
    [Fact]
    public async Task PostWithoutABody_ThatOffersAnUpgrade_IsAnsweredOnAnOpenConnection()
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _member.ClientPort);
        var request = "POST /v3/maintenance/status HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        using var answer = new StreamReader(client.GetStream());
        (await answer.ReadLineAsync().WaitAsync(Timeouts.Shorter)).Should().Be("HTTP/1.1 200 OK");
    }

    [Fact]
    public async Task Post_WithHalfClose_IsAnswered()
    {
        (await PipeAsync("/v3/kv/put", """{"key":"YQ==","value":"Yg=="}""")).Should().StartWith("HTTP/1.1 200");
        (await PipeAsync("/v3/kv/range", """{"key":"YQ=="}""")).Should().Contain("Yg==");
        (await PipeAsync("/v3/lock/lock", LockRequest)).Should().StartWith("HTTP/1.1 200");
    }

    [Fact]
    public async Task WatchAndWaitForALock_OfACallerThatIsGone_End()
    {
        await PipeAsync("/v3/lock/lock", LockRequest);
        using var watch = await PostAsync("/v3/watch", $$"""{"create_request":{{Queue}}}""");
        using var events = new StreamReader(watch.GetStream());
        await ReadUntilAsync(events, "\"created\":true");

        using (await PostAsync("/v3/lock/lock", LockRequest))
            await ReadUntilAsync(events, "\"events\"");
        await ReadUntilAsync(events, "\"DELETE\"");

        watch.Client.Shutdown(SocketShutdown.Send);
        (await events.ReadToEndAsync().WaitAsync(Timeouts.Shorter)).Should().NotContain("\"events\"");
    }

    private static async Task ReadUntilAsync(StreamReader lines, string text)
    {
        string? line;
        do
        {
            line = await lines.ReadLineAsync().WaitAsync(Timeouts.Shorter);
            Assert.NotNull(line);
        } while (!line.Contains(text, StringComparison.Ordinal));
    }

    private async Task<TcpClient> PostAsync(string path, string json)
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _member.ClientPort);
        var request = $"POST {path} HTTP/1.0\r\nContent-Length: {json.Length}\r\n\r\n{json}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        return client;
    }

    private async Task<string> PipeAsync(string path, string json)
    {
        using var client = await PostAsync(path, json);
        using var answer = new StreamReader(client.GetStream());
        client.Client.Shutdown(SocketShutdown.Send);
        return await answer.ReadToEndAsync().WaitAsync(Timeouts.Shorter);
    }
}
