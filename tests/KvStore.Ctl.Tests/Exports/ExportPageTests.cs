using System.Text;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Runs the code blocks of the guide to export and import, and of its reference page.</summary>
[Trait("Tier", "e2e")]
public sealed class ExportPageTests
{
    private const string GuidePage = "docs/operate/export.md";
    private const string ReferencePage = "docs/reference/export.md";
    private const long Gap = 100_000_000;

    [Fact]
    public async Task Move_OverALargeGap_KeepsTheNewestWriteOfAnotherTenant()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        using var client = Consultation.ClientOf(member);
        var lease = await client.Lease.GrantAsync(TimeSpan.FromHours(1));
        await client.Kv.PutAsync("/staying/key", "newest", new PutOptions { Lease = lease });
        var staying = await client.Kv.GetAsync("/staying/key");
        (await ImportAsync(member)).Should().Contain("take a new backup");

        var block = Block(ReferencePage, "gap");
        const string Writer = """kvctl() { command kvctl "$@" && command kvctl put late write >&2; }""";
        (await ShellAsync(folder, member, $"{Writer}\n{block}")).ExitCode.Should().Be(1);
        (await ShellAsync(folder, member, block)).ExitCode.Should().Be(0);
        await member.TerminateAsync();
        var peer = $"http://127.0.0.1:{member.PeerPort}";
        var restore =
            $"kvctl snapshot restore gap.db --replace --data-dir data --name {member.Name} "
            + $"--initial-cluster {member.Name}={peer} --initial-advertise-peer-urls {peer} "
            + "--bump-revision $(kvctl snapshot bump gap.db) --mark-compacted";
        var restored = await ShellAsync(folder, member, restore);
        restored.ExitCode.Should().Be(0, restored.Errors);
        member.Start();
        await member.UntilReadyAsync();

        (await ImportAsync(member)).Should().StartWith("imported: 1 created");
        (await client.Kv.GetAsync("/moving/key"))!.ModRevision.Value.Should().BeGreaterThan(Gap);
        (await client.Kv.GetAsync("/staying/key")).Should().Be(staying);
    }

    [Fact]
    public async Task Guide_ImportsAndCopiesAnExport_AndMakesThePrefixEqualToTheEditedFile()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        var commands = $"""
            set -e
            kvctl put /app/colour blue
            {Block(GuidePage, "export")}
            kvctl del /app/colour
            {Block(GuidePage, "import")}
            test "$(kvctl get /app/colour --print-value-only)" = blue
            {Block(GuidePage, "copy")}
            test "$(kvctl get /staging/colour --print-value-only)" = blue
            sed -i s/blue/green/ app.jsonl
            kvctl put /app/stray 1
            {Block(GuidePage, "restore")}
            kvctl export /app/ | cmp - app.jsonl
            """;
        var result = await ShellAsync(folder, member, commands);
        result.ExitCode.Should().Be(0, result.ToString());
    }

    private static string Block(string path, string name)
    {
        var page = File.ReadAllText(Path.Combine(Checkout.Root, path));
        return page.Split($"```sh {name}\n")[1].Split("```")[0];
    }

    private static async Task<string> ImportAsync(ServerProcess member)
    {
        var file = Encoding.UTF8.GetBytes(ExportFiles.Of("/moving/", "key=1"));
        var run = new CtlRun { InputBytes = new MemoryStream(file) };
        await run.RunAtAsync(member.Endpoint, "import", $"--above-revision={Gap}");
        return run.Errors;
    }

    private static Task<ProcessResult> ShellAsync(TestFolder folder, ServerProcess member, string commands)
    {
        var script = $"""
            cd '{folder.Path}'
            export PATH='{Path.GetDirectoryName(Checkout.Ctl)}':$PATH
            export MEMBER={member.Endpoint} KVCTL_ENDPOINTS={member.Endpoint} KVCTL_COMMAND_TIMEOUT=1m
            {commands}
            """;
        return ChildProcess.RunAsync("bash", ["-c", script]);
    }
}
