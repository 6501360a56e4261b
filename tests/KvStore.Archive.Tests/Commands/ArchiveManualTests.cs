using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Runs every code block of docs/operate/archive.md as one scenario: start archiving, damage data by mistake, revert
/// the mistake, change the encryption key, and restore.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class ArchiveManualTests : IDisposable
{
    private readonly TestFolder _folder = new();
    private readonly Dictionary<string, string> _variables = [];
    private readonly Dictionary<string, string> _blocks = Fence()
        .Matches(File.ReadAllText(Path.Combine(Checkout.Root, "docs/operate/archive.md")))
        .ToDictionary(static match => match.Groups[1].Value, static match => match.Groups[2].Value);

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task EveryBlock_DoesWhatThePageSays()
    {
        var flags = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        foreach (var pair in flags.Arguments.Chunk(2))
            _variables["ETCD_" + pair[0][2..].ToUpperInvariant().Replace('-', '_')] = pair[1];
        _variables["PATH"] = string.Join(
            ':',
            Path.GetDirectoryName(Checkout.Ctl),
            Path.GetDirectoryName(Checkout.Server),
            Environment.GetEnvironmentVariable("PATH")
        );
        _variables["ARCHIVE"] = "file://" + _folder.Combine("archive");
        _variables["KVCTL_ENDPOINTS"] = flags.Endpoint;
        _variables["KVCTL_COMMAND_TIMEOUT"] = "60s";
        _variables["KVCTL_DIAL_TIMEOUT"] = "60s";
        Directory.CreateDirectory(_folder.Combine("cluster"));
        await File.WriteAllTextAsync(_folder.Combine("cluster/kvctl.env"), "");
        await RunAsync("key");
        await ExpectDropInAsync();
        using var server = Start("""exec kvstore --archive-url "$ARCHIVE" --archive-key-file archive.key""");
        await Until.TrueAsync("a base", () =>
            Task.FromResult(server.Errors.Contains("wrote a base", StringComparison.Ordinal))
        );
        using var client = new KvClient(ArchivingMember.OptionsFor(flags));
        await client.Kv.PutAsync("/app/config", "good");
        _variables["WHEN"] = ArchiveTimes.Text(DateTime.UtcNow);
        await client.Kv.DeleteAsync(KeyRange.All);
        await Until.ArchivedAsync(client);

        (await RunAsync("check"))
            .Should()
            .Contain("archive lag 0s (writer)")
            .And.Contain("(revision 3, index")
            .And.Contain("is intact");
        (await RunAsync("look-back"))
            .Should()
            .Match("* PUT \"/app/config\" (4 B)\n* DELETE \"/app/config\"\n/app/config\ngood\n");
        (await RunAsync("revert")).Should().Be("create \"/app/config\"\ncreate \"/app/config\"\n");
        (await client.Kv.CountAsync("/app/config")).Should().Be(1);

        await RunAsync("rotate");
        await Until.TrueAsync("the new key", () =>
            Task.FromResult(server.Errors.Contains("encrypted with a new key", StringComparison.Ordinal))
        );
        await client.Kv.PutAsync("/app/new", "key");
        await Until.ArchivedAsync(client);
        await RunAsync("snapshot");
        (await Kvctl.Plain.RunAsync("snapshot", "status", _folder.Combine("latest.db"), "-w", "json"))
            .Output.Should()
            .MatchRegex("\"revision\":[0-9]{13,14},");

        await Kvctl.Plain.SucceedAsync("cluster", "create", "m1=127.0.0.1:26000", "--dir", _folder.Combine("made"));
        File.Copy(_folder.Combine("made/cluster.json"), _folder.Combine("cluster/cluster.json"));
        (await RunAsync("restore-archive"))
            .Should()
            .Match("changed: cluster.restore restores *(revision 2, *, on m1; *");
        _blocks.Should().BeEmpty("every block is run");
    }

    /// <summary>Runs the block for systemd in the test's folder. The tests on machines run it with systemd.</summary>
    private async Task ExpectDropInAsync()
    {
        var block = _blocks["drop-in"].Replace("/etc/systemd/system/", "", StringComparison.Ordinal);
        _blocks["drop-in"] = $"FOLDER=/mnt/archive; systemctl() {{ echo $1; }}\n{block}";
        (await RunAsync("drop-in")).Should().Be("daemon-reload\n");
        (await File.ReadAllTextAsync(_folder.Combine("kvstore.service.d/archive.conf")))
            .Should()
            .Be("[Unit]\nRequiresMountsFor=/mnt/archive\n[Service]\nReadWritePaths=/mnt/archive\n");
    }

    private ChildProcess Start(string commands) =>
        ChildProcess.Start(
            "bash",
            ["-euo", "pipefail", "-c", $". cluster/kvctl.env\n{commands}"],
            _variables,
            _folder.Path
        );

    private async Task<string> RunAsync(string block)
    {
        _blocks.Remove(block, out var commands).Should().BeTrue(block);
        using var shell = Start(commands!);
        await shell.WaitForExitAsync(TimeSpan.FromMinutes(2));
        shell.ExitCode.Should().Be(0, shell.Errors);
        return shell.Output;
    }

    [GeneratedRegex(@"^```sh ?([^\n]*)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Fence();
}
