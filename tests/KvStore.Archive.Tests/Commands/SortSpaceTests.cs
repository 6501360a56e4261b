using KvStore.Ctl;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests the commands that read snapshots and the archive, when kvctl can sort only a few keys in memory.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SortSpaceTests(ArchivingMember member) : IClassFixture<ArchivingMember>
{
    private const int RunBytes = 1000;

    [Fact]
    public async Task Reads_GiveTheSameOutput_ThroughTemporaryFiles_AndWithoutAny()
    {
        var past = await ChangeKeysAsync("read/", seed: 1);
        await ChangeKeysAsync("read/", seed: 2);
        var file = member.Folder.Combine("read.db");
        await member.SucceedAsync("snapshot", "save", file);
        string[] get = ["get", "read/", "--prefix", "--snapshot", file];
        string[][] commands =
        [
            [.. get, "-w", "json"],
            [.. get, "-w", "protobuf", "--rev", past],
            [.. get, "-w", "fields", "--order", "DESCEND", "--limit", "7"],
            [.. get, "--sort-by", "VERSION", "--order", "DESCEND"],
            [.. get, "--sort-by", "VALUE"],
            ["export", "read/", "--snapshot", file],
            ["archive", "get", member.Url, "read/", "--prefix", "-w", "json"],
            ["archive", "get", member.Url, "read/", "--prefix", "--rev", past],
            ["archive", "revert", member.Url, "--prefix", "read/", "--to-revision", past, "--dry-run", "--decode"],
        ];
        var unwritable = new SortSpace
        {
            RunBytes = RunBytes,
            CreateFile = static () => throw new IOException("Read-only file system"),
        };

        foreach (var command in commands)
        {
            var expected = await member.SucceedAsync(command);
            expected.Should().Contain(command.Contains("json") ? "\"kvs\"" : "read/");
            (await RunInSmallRunsAsync(command)).Should().Be(expected, string.Join(' ', command));
            (await RunAsync(unwritable, command)).Should().Be(expected, string.Join(' ', command));
        }
    }

    [Fact]
    public async Task Revert_ThroughTemporaryFiles_BringsBackAllKeysOfItsPrefixes()
    {
        await ChangeKeysAsync("back/a/", seed: 3);
        var past = await ChangeKeysAsync("back/b/", seed: 4);
        await ChangeKeysAsync("back/a/", seed: 5);
        await ChangeKeysAsync("back/b/", seed: 6);
        var expected = await member.SucceedAsync("get", "back/", "--prefix", "--rev", past);

        await RunInSmallRunsAsync([
            "archive",
            "revert",
            member.Url,
            "--prefix=back/b/",
            "--prefix=back/a/",
            "--to-revision",
            past,
            "--delete-newer",
        ]);

        (await member.SucceedAsync("get", "back/", "--prefix")).Should().Be(expected);
    }

    private async Task<string> RunInSmallRunsAsync(string[] command)
    {
        var files = 0;
        var space = new SortSpace
        {
            RunBytes = RunBytes,
            CreateFile = () =>
            {
                files++;
                return new SortSpace().CreateFile();
            },
        };
        var output = await RunAsync(space, command);
        files.Should().BePositive("the keys of `{0}` do not fit into memory", string.Join(' ', command));
        return output;
    }

    private async Task<string> RunAsync(SortSpace space, string[] command)
    {
        var result = await member.CtlAsync(new StringWriter(), space, command);
        result.ExitCode.Should().Be(0, result.ToString());
        return result.Output;
    }

    /// <summary>Puts and deletes random keys, and returns the revision once the archive has it.</summary>
    private async Task<string> ChangeKeysAsync(string prefix, int seed)
    {
        var random = new Random(seed);
        for (var i = 0; i < 50; i++)
        {
            var key = $"{prefix}{random.Next(30)}";
            if (random.Next(4) == 0)
                await member.Client.Kv.DeleteAsync(key);
            else
                await member.Client.Kv.PutAsync(key, $"{random.Next(10)}");
        }

        return $"{(await Until.ArchivedAsync(member.Client)).Revision}";
    }
}
