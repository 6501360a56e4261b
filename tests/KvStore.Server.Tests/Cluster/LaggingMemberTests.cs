using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A member must catch up before it sends READY=1 to systemd, because a rolling restart then moves on to the next
/// member.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LaggingMemberTests : IDisposable
{
    private const int Writers = 16;
    private const int PutsOfEach = 100;

    private readonly TestFolder _folder = new();
    private readonly HttpClient _http = new() { Timeout = Timeouts.Longer };
    private readonly Socket _systemd = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);

    public void Dispose()
    {
        _systemd.Dispose();
        _http.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task MemberThatMissedWrites_IsReadyWhenItHasThem()
    {
        var notify = _folder.Combine("notify");
        _systemd.Bind(new UnixDomainSocketEndPoint(notify));
        // Use a long election timeout. While one member is down, every put needs both other members, and a busy machine
        // must not make them lose their leader.
        using var cluster = await ProcessCluster.MakeAsync(
            new() { Flags = static _ => ["--unsafe-no-fsync", "--election-timeout", "2500"] }
        );
        var first = cluster.Members[0];
        var second = cluster.Members[1];
        using var late = cluster.Members[2].In(new Dictionary<string, string> { ["NOTIFY_SOCKET"] = notify });
        first.Start();
        second.Start();
        late.Start();
        await UntilSaidReadyAsync();
        await late.KillAsync();
        await first.UntilReadyAsync(Timeouts.Longer);
        await second.UntilReadyAsync(Timeouts.Longer);

        var value = Convert.ToBase64String(new byte[10_000]);
        var written = await Task.WhenAll(
            Enumerable
                .Range(0, Writers)
                .Select(async writer =>
                {
                    var last = 0L;
                    for (var put = 0; put < PutsOfEach; put++)
                        last = await AskAsync(
                            first,
                            "put",
                            new { key = Convert.ToBase64String([(byte)writer]), value }
                        );
                    return last;
                })
        );

        late.Start();
        await UntilSaidReadyAsync();
        // A serializable read uses the member's own data, without contacting other members.
        (await AskAsync(late, "range", new { key = "AA==", serializable = true }))
            .Should()
            .BeGreaterThanOrEqualTo(written.Max());
    }

    private async Task UntilSaidReadyAsync()
    {
        var said = new byte[100];
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        var length = await _systemd.ReceiveAsync(said, limit.Token);
        Encoding.ASCII.GetString(said, 0, length).Should().Be("READY=1");
    }

    /// <summary>Calls a KV method over JSON, and returns the revision in the answer's header.</summary>
    private async Task<long> AskAsync(ServerProcess member, string method, object request)
    {
        using var answer = await _http.PostAsJsonAsync(new Uri($"http://{member.Endpoint}/v3/kv/{method}"), request);
        answer.EnsureSuccessStatusCode();
        var header = (await answer.Content.ReadFromJsonAsync<JsonElement>()).GetProperty("header");
        return long.Parse(
            header.GetProperty("revision").GetString()!,
            System.Globalization.CultureInfo.InvariantCulture
        );
    }
}
