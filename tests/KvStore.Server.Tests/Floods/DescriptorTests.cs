using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A member without free file descriptors cannot write its log. So it must refuse connections before the descriptors
/// run out, and must log that it does.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class DescriptorTests(ITestOutputHelper output)
{
    /// <summary>The member's hard limit of open files. The soft limit starts lower, and the member raises it.</summary>
    private const int Limit = 1024;

    [Fact]
    public async Task ExcessConnections_AreClosedAndLogged_WhileOpenOnesAreServed()
    {
        using var folder = new TestFolder();
        using var http = new HttpClient();
        var metrics = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        using var member = Limited(folder, soft: 256, hard: Limit).With("--listen-metrics-urls", metrics);
        member.Start();
        await member.UntilReadyAsync();
        var wires = new List<Http2Wire>();
        try
        {
            using var first = await Http2Wire.ConnectAsync(member.ClientPort);
            await CallAsync(first, 1);
            var refused = 0;
            for (var i = 0; i < Limit; i++)
            {
                var wire = await Http2Wire.TryConnectAsync(member.ClientPort);
                refused += await IsServedAsync(wire) ? 0 : 1;
                if (wire is not null)
                    wires.Add(wire);
            }

            output.WriteLine(
                $"{Limit - refused} of {Limit} connections were let in; {ProcessFigures.Of(member.Process.Id).Descriptors} descriptors in use"
            );
            (Limit - refused).Should().BeInRange(64, Limit - 400);
            await CallAsync(first, 3);
            // The member already refuses connections, although less than 80 % of its file descriptors are in use. So
            // the alert FileDescriptorsLow also needs the metrics for the number of client connections and their limit.
            var page = await http.GetStringAsync(new Uri($"{metrics}/metrics"));
            page.Should()
                .ContainAll(
                    $"\nkvstore_client_connections_max {Limit - refused + 1}\n",
                    $"\nkvstore_client_connections {Limit - refused + 1}\n"
                );
        }
        finally
        {
            foreach (var wire in wires)
                wire.Dispose();
        }

        await member.UntilLoggedAsync("too many connections; new ones are closed");
        var line = member
            .Process.Errors.Split('\n')
            .Should()
            .ContainSingle(line => line.Contains("too many connections; new ones are closed", StringComparison.Ordinal))
            .Which;
        line.Should().Contain("\"open-files-limit\":1024");
        line.Should().Contain("raise the open-files limit");

        // The closed connections freed file descriptors for new clients.
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        while (true)
        {
            using var late = await Http2Wire.TryConnectAsync(member.ClientPort);
            if (await IsServedAsync(late))
                break;
            limit.Token.ThrowIfCancellationRequested();
        }
    }

    [Fact]
    public async Task LimitTooLow_RefusesToStart()
    {
        using var folder = new TestFolder();
        using var member = Limited(folder, soft: 256, hard: 512);
        member.Start();
        await member.Process.WaitForExitAsync(Timeouts.Longer);
        member.Process.ExitCode.Should().Be(1);
        member.Process.Errors.Should().Contain("the open-files limit of 512 is too low");
    }

    private static ServerProcess Limited(TestFolder folder, int soft, int hard)
    {
        var member = ServerProcess.OneMember("/bin/sh", folder.Combine("data"));
        return member.Behind(
            "-c",
            string.Create(CultureInfo.InvariantCulture, $"ulimit -Sn {soft}; ulimit -Hn {hard}; exec \"$0\" \"$@\""),
            Checkout.Server
        );
    }

    private static async Task<bool> IsServedAsync(Http2Wire? wire) =>
        wire is not null
        && await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(1, FloodedMember.Range, FloodedMember.RangeOfKey),
        ])
        && await wire.ReadAsync() is not null;

    private static async Task CallAsync(Http2Wire wire, int stream)
    {
        if (stream == 1)
            await wire.SendAsync(Http2Wire.Hello);
        await wire.SendAsync(Http2Wire.Call(stream, FloodedMember.Range, FloodedMember.RangeOfKey));
        await wire.UntilAnsweredAsync(stream);
    }
}
