using System.Net;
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
    private const string Reason = "the log cannot be applied to the damaged store";
    private const string Remedy = "put the file back from a complete copy";

    [Theory]
    [InlineData("stderr", "info")]
    [InlineData("stderr", "fatal")]
    [InlineData("FILE", "info")]
    [InlineData("FILE,stderr", "info")]
    public async Task FailedRead_EndsReadinessButNotLiveness_AndOnlyAnEntryThatNeedsItEndsTheProcess(
        string outputs,
        string level
    )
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

        (await StatusOfAsync(http, again, "/readyz")).Should().Be(HttpStatusCode.ServiceUnavailable);
        (await StatusOfAsync(http, again, "/livez")).Should().Be(HttpStatusCode.OK);
        // A put that keeps the value must read it.
        await Kvctl.At(again.Endpoint).RunAsync("put", "--ignore-value", "k10");
        await again.Process.WaitForExitAsync(Timeouts.Usual);
        again.Process.ExitCode.Should().Be(1);
        again
            .Process.Errors.Split('\n')
            .Should()
            .ContainSingle(line => line.Contains(Remedy, StringComparison.Ordinal))
            .Which.Should()
            .ContainAll(".sst", "kvctl member recover");
        if (outputs != "stderr")
            (await File.ReadAllTextAsync(log)).Should().ContainAll(Reason, Remedy);
    }

    private static async Task<HttpStatusCode> StatusOfAsync(HttpClient http, ServerProcess member, string path)
    {
        using var answer = await http.GetAsync(new Uri($"http://{member.Endpoint}{path}"));
        return answer.StatusCode;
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
