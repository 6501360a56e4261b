using System.Net.Sockets;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Truncates the store's files under a running member, which then still knows its keys but cannot read their values
/// (D10 in testing/failures.md).
/// </summary>
[Trait("Tier", "e2e")]
public sealed class UnreadableStoreTests
{
    private const string Reason = "the storage failed; the process is stopping";

    [Theory]
    [InlineData("stderr", "info")]
    [InlineData("stderr", "fatal")]
    [InlineData("FILE", "info")]
    [InlineData("FILE,stderr", "info")]
    public async Task CheckOfReadiness_ReadsTheStore_AndAFailedReadEndsTheProcess(string outputs, string level)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), "--unsafe-no-fsync");
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        using (var channel = new GrpcChannel("http://" + member.Endpoint))
        {
            // Write enough data that a start does not read all blocks of the table file.
            for (var i = 0; i < 20; i++)
                await channel.PutAsync("k" + i, new string('v', 20_000));
        }

        // A clean stop flushes the store to its files, and the restarted member has none of the values cached.
        member.Process.Signal(ChildProcess.SignalTerminate);
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        var log = folder.Combine("log");
        using var again = member.With(
            "--log-outputs",
            outputs.Replace("FILE", log, StringComparison.Ordinal),
            "--log-level",
            level
        );
        again.Start();
        using var http = new HttpClient();
        await UntilLeadingAsync(http, again);
        foreach (var table in Directory.GetFiles(folder.Combine("data"), "*.sst", SearchOption.AllDirectories))
            await File.WriteAllBytesAsync(table, []);

        // /readyz reads the truncated store, which makes the process exit without answering. If the exit takes over a
        // second, /readyz reports an unresponsive store instead. The request throws in both cases. HttpClient may
        // retry on a connection that the ending process resets, and then throws the socket's error unwrapped.
        await Awaiting(() => http.GetStringAsync(new Uri($"http://{member.Endpoint}/readyz")))
            .Should()
            .ThrowAsync<Exception>()
            .Where(static failure => failure is HttpRequestException || failure is SocketException);
        await again.Process.WaitForExitAsync(Timeouts.Usual);
        again.Process.ExitCode.Should().Be(1);
        again
            .Process.Errors.Split('\n')
            .Should()
            .ContainSingle(line => line.Contains(Reason, StringComparison.Ordinal))
            .Which.Should()
            .Contain(".sst");
        if (outputs != "stderr")
            (await File.ReadAllTextAsync(log)).Should().Contain(Reason);
    }

    /// <summary>
    /// Polls /metrics until the member leads. This works at any log level and, unlike a health check, caches no blocks
    /// of the store.
    /// </summary>
    private static async Task UntilLeadingAsync(HttpClient http, ServerProcess member)
    {
        using var timeout = new CancellationTokenSource(Timeouts.Usual);
        await Until.TrueAsync(
            IsLeadingAsync,
            interval: TimeSpan.FromMilliseconds(20),
            cancellationToken: timeout.Token
        );

        async Task<bool> IsLeadingAsync()
        {
            try
            {
                var page = await http.GetStringAsync(new Uri($"http://{member.Endpoint}/metrics"), timeout.Token);
                return page.Contains("\netcd_server_is_leader 1", StringComparison.Ordinal);
            }
            catch (HttpRequestException) when (!member.Process.HasExited)
            {
                // The member does not listen yet.
                return false;
            }
        }
    }
}
