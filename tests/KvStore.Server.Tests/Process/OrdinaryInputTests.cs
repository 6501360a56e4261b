using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Settings and requests that tools give by habit or by mistake, and that must cause no stack trace.</summary>
[Trait("Tier", "e2e")]
public sealed class OrdinaryInputTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task LocalhostWithAnyPort_InEveryListenFlag_IsBoundAndLogged()
    {
        string[] flags = ["client", "client-http", "peer", "metrics"];
        using var member = ServerProcess
            .OneMember(Checkout.Server, _folder.Combine("data"))
            .With(flags.Select(static flag => $"--listen-{flag}-urls=http://localhost:0"));

        member.Start();
        await member.UntilLoggedAsync("serving client traffic");

        string Bound(string flag) =>
            Regex.Match(member.Process.Errors, $"\"--listen-{flag}-urls\",\"address\":\"([^\"]+)\"").Groups[1].Value;

        flags.Select(Bound).Should().OnlyHaveUniqueItems().And.OnlyContain(url => url.StartsWith("http://127.0.0.1:"));
        member.Process.Errors.Should().Contain($"ready to serve client requests\",\"address\":\"{Bound("client")}\"");
        await Kvctl.At(Bound("client")).SucceedAsync("put", "key", "value");
        using var http = new HttpClient();
        foreach (var flag in (string[])["client-http", "metrics"])
            (await http.GetStringAsync(new Uri(Bound(flag) + "/health"))).Should().Contain("true");
    }

    [Fact]
    public async Task MalformedChunk_AtTheJsonGateway_IsRefusedWithoutAnErrorInTheLog()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();

        foreach (var chunk in (string[])["zz\r\n", "1\r\n{xx", "ffffffff\r\n"])
        {
            using var connection = new TcpClient("127.0.0.1", member.ClientPort);
            var request = $"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n{chunk}";
            await connection.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
            using var answer = new StreamReader(connection.GetStream());
            (await answer.ReadLineAsync()).Should().Be("HTTP/1.1 400 Bad Request");
        }

        await member.TerminateAsync();
        member.Process.Errors.Should().NotContain("\"level\":\"error\"");
    }
}
