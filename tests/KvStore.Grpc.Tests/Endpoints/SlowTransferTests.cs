using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// A slow upload or download must not be mistaken for a dead server. The HTTP handler's pings run in real time, so each
/// test takes seconds.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SlowTransferTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The request fills less than half of a flow-control window, so Kestrel sends no WINDOW_UPDATE during the 5 s
    /// upload.
    /// </summary>
    [Fact]
    public async Task Upload_ThatOutlastsTheSilenceTimeout_Succeeds()
    {
        await using var host = await GrpcHost.StartAsync(
            table => table.AddText(_ => "done"),
            kestrel: new GrpcKestrelOptions { Guard = new(PingTimeMin: TimeSpan.FromSeconds(5)) }
        );
        await using var link = new FaultyLink(host.Port);
        link.Set(LinkFault.Trickles);
        using var channel = new GrpcChannel(link.Endpoint, new GrpcChannelOptions { SilenceTimeout = _limit });

        var answer = await channel.UnaryAsync(TestMethods.Echo.Path, new byte[500_000]).WaitAsync(Timeouts.Usual);

        answer.ToArray().Should().Equal("done"u8.ToArray());
    }

    /// <summary>
    /// The connection passes through two relays. The first relay holds the client's ping back until a large response is
    /// queued in the second, slow relay. So the ping's acknowledgement arrives behind the response.
    /// </summary>
    [Fact]
    public async Task Download_AheadOfTheAnswerToAPing_Succeeds()
    {
        TaskCompletionSource begun = new(TaskCreationOptions.RunContinuationsAsynchronously),
            mayAnswer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(table => table.Unary(TestMethods.Echo, async (_, _) =>
            {
                begun.SetResult();
                await mayAnswer.Task;
                return new EncodedAnswer { Body = new byte[700_000] };
            }));
        await using var slow = new FaultyLink(host.Port);
        slow.Set(LinkFault.Trickles);
        await using var link = new FaultyLink(slow.Port);
        using var channel = new GrpcChannel(
            link.Endpoint,
            new GrpcChannelOptions { KeepAliveTime = TimeSpan.FromSeconds(1), KeepAliveTimeout = _limit }
        );
        var call = channel.UnaryAsync(TestMethods.Echo.Path, default);
        await begun.Task.WaitAsync(Timeouts.Usual);
        await Until.TrueAsync(() => link.Held + slow.Held == 0);
        link.Set(LinkFault.Freezes);
        await Until.TrueAsync(() => link.Held > 0);
        mayAnswer.SetResult();
        await Until.TrueAsync(() => slow.Held > 700_000 / (64 * 1024));

        link.Set(LinkFault.None);

        (await call.WaitAsync(Timeouts.Usual)).Length.Should().Be(700_000);
    }
}
