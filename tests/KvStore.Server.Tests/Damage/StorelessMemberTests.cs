using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>What the operator sees while members wait for a store, and where the advice leads.</summary>
[Trait("Tier", "e2e")]
public sealed class StorelessMemberTests
{
    [Fact]
    public async Task Member_ThatWaitsForAStore_IsShownAsDamaged_AndItsLaterWriteSurvivesTheAdvice()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Flags = static _ => ["--election-timeout=5000"] });
        var (damaged, other, behind) = (cluster.Members[0], cluster.Members[1], cluster.Members[2]);
        // A member gives no store before it has been compared with the others.
        using var http = new HttpClient();
        var metrics = new Uri($"http://{behind.Endpoint}/metrics");
        await Until.TrueAsync(async () =>
            (await http.GetStringAsync(metrics)).Split("\nkvstore_peer_data_differs{").Length == 3
        );
        await behind.TerminateAsync();
        await Until.TrueAsync(
            async () => (await cluster.Ctl(damaged).RunAsync("put", "later", "kept")).ExitCode == 0,
            Timeouts.Longer
        );
        await damaged.TerminateAsync();
        await other.TerminateAsync();
        await File.WriteAllTextAsync(
            Path.Combine(cluster.Folder(damaged.Name), "member/snap/db-0/CURRENT"),
            "nonsense"
        );
        damaged.Start();

        // A member that gets no store ends after a while, and its supervisor starts it again.
        Task UntilPrintedAsync(string text, Func<Task<ProcessResult>> command) =>
            Until.TrueAsync(
                async () =>
                {
                    if (damaged.Process.HasExited)
                        damaged.Start();
                    var result = await command();
                    return result.ExitCode != 0
                        && (result.Output + result.Errors).Contains(text, StringComparison.Ordinal);
                },
                Timeouts.Longer
            );
        await UntilPrintedAsync("waits for the store of a peer", () => cluster.Ctl(damaged).RunAsync("status"));
        await UntilPrintedAsync("StoreDamaged", () => cluster.Ctl(damaged).RunAsync("doctor"));
        await UntilPrintedAsync("this member can repair m1", () =>
            Kvctl.Plain.RunAsync("member", "recover", "--dry-run", "--data-dir", cluster.Folder(behind.Name))
        );

        await damaged.KillAsync();
        await cluster.StartMembersAsync(behind, damaged);
        (await cluster.Ctl(behind).SucceedAsync("get", "later")).Should().Contain("kept");
    }
}
