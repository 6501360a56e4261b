using System.Net;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Sends write transactions whose responses do not fit into a member's heap of 128 MiB: first one huge transaction, and
/// then many smaller ones at once.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SmallHeapTests
{
    private const string Write = """{"request_put":{"key":"dw=="}}""";
    private const string Read = """,{"request_range":{"key":"Yg=="}}""";

    [Fact]
    public async Task Writes_WithResponsesBeyondTheHeap_AreNeverRefusedOnceApplied_AndTheMemberServes()
    {
        using var folder = new TestFolder();
        // The heap limit is hexadecimal. It has no 0x prefix, because a native program would then ignore it.
        using var member = ServerProcess
            .OneMember("/usr/bin/env", folder.Combine("data"), "--unsafe-no-fsync")
            .Behind("DOTNET_GCHeapHardLimit=8000000", Checkout.Server);
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient { BaseAddress = new Uri($"http://{member.Endpoint}/v3/kv/") };
        await AskAsync(http, "put", $$"""{"key":"Yg==","value":"{{Convert.ToBase64String(new byte[1_000_000])}}"}""");

        var alone = await AskAsync(http, "txn", Txn(reads: 120));
        alone.Status.Should().Be(HttpStatusCode.ServiceUnavailable);
        alone.Start.Should().Contain("the request was applied");
        var together = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => AskAsync(http, "txn", Txn(reads: 5))));

        var notRefused =
            1 + together.Count(answer => answer.Status is HttpStatusCode.OK or HttpStatusCode.ServiceUnavailable);
        (await AskAsync(http, "range", """{"key":"dw=="}""")).Start.Should().Contain($"\"version\":\"{notRefused}\"");
    }

    private static string Txn(int reads) =>
        $$"""{"success":[{{Write}}{{string.Concat(Enumerable.Repeat(Read, reads))}}]}""";

    private static async Task<(HttpStatusCode Status, string Start)> AskAsync(
        HttpClient http,
        string method,
        string json
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, method) { Content = new StringContent(json) };
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var body = new StreamReader(await response.Content.ReadAsStreamAsync());
        var start = new char[400];
        return (response.StatusCode, new string(start, 0, await body.ReadBlockAsync(start)));
    }
}
