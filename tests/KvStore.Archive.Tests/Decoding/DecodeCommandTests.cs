using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Testing;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests `--decode` in each command that has it, and runs the code blocks of docs/operate/decode.md.
/// KvStore.Decoding.Tests covers the value formats.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class DecodeCommandTests(ArchivingMember member) : IClassFixture<ArchivingMember>
{
    [Fact]
    public async Task EveryBlockOfThePage_PrintsWhatThePageShows()
    {
        const string Key = "/registry/configmaps/shop/settings";
        var first = await member.Client.Kv.PutAsync(Key, ConfigMap("colour", "blue"));
        await member.Client.Kv.PutAsync(Key, ConfigMap("colour", "green"));
        await member.SucceedAsync("snapshot", "save", member.Folder.Combine("backup.db"));
        await Until.ArchivedAsync(member.Client);
        var variables = new Dictionary<string, string>
        {
            ["PATH"] = Path.GetDirectoryName(Checkout.Ctl) + ":" + Environment.GetEnvironmentVariable("PATH"),
            ["KVCTL_ARCHIVE_URL"] = member.Url,
            ["REVISION"] = first.Revision.ToString(),
            ["KVCTL_ENDPOINTS"] = member.Server.Endpoint,
            ["KVCTL_COMMAND_TIMEOUT"] = "60s",
            ["KVCTL_DIAL_TIMEOUT"] = "60s",
        };
        var page = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/operate/decode.md"));

        Block().Matches(page).Should().NotBeEmpty().And.HaveCount(page.Split("```sh").Length - 1);
        foreach (Match block in Block().Matches(page))
        {
            using var shell = ChildProcess.Start(
                "bash",
                ["-euo", "pipefail", "-c", block.Groups[1].Value],
                variables,
                member.Folder.Path
            );
            await shell.WaitForExitAsync(TimeSpan.FromMinutes(2));
            shell.ExitCode.Should().Be(0, shell.Errors);
            Revisions().Replace(shell.Output, "").Should().Be(Revisions().Replace(block.Groups[2].Value, ""));
        }
    }

    [Fact]
    public async Task Secret_IsHiddenByEveryCommandAndFormat_UntilItIsAskedFor()
    {
        const string Key = "/registry/secrets/shop/token";
        var first = (await member.Client.Kv.PutAsync(Key, Secret())).Revision.ToString();
        await member.Client.Kv.PutAsync(Key, Secret(Password + "!"));
        await member.Client.Kv.PutAsync(Key + "-cut", Secret()[..^9]);
        await member.SucceedAsync("snapshot", "save", member.Folder.Combine("secrets.db"));
        await Until.ArchivedAsync(member.Client);
        string[][] commands =
        [
            ["get", Key, "--prefix", "--decode"],
            ["get", Key, "--prefix", "--decode", "--print-value-only"],
            ["history", Key],
            ["get", Key, "--prefix", "--decode", "--snapshot", member.Folder.Combine("secrets.db")],
            ["watch", Key, "--decode", "--prev-kv", "--rev", first, "--", "false"],
            ["archive", "get", member.Url, Key, "--prefix", "--decode"],
            ["archive", "log", member.Url, "--prefix", Key, "--decode"],
            [
                "archive",
                "revert",
                member.Url,
                "--prefix",
                Key,
                "--to-revision",
                first,
                "--dry-run",
                "--delete-newer",
                "--decode",
            ],
        ];

        foreach (var words in commands.SelectMany(static words => new string[][] { words, ["-w", "json", .. words] }))
        {
            var hidden = (await member.CtlAsync(words)).Output;
            // The password must not leak as base64 either. Its encoding depends on its offset modulo 3, so the test
            // looks for all three forms.
            var encoded = Enumerable
                .Range(0, 3)
                .Select(static skip => Convert.ToBase64String(Utf8(Password.Substring(skip, 9))));
            hidden
                .Should()
                .Contain("hidden: ", string.Join(' ', words))
                .And.NotContainAny(["correct", "battery", .. encoded]);
            var shown = await member.CtlAsync([
                .. words.TakeWhile(static word => word != "--"),
                "--show-secrets",
                .. words.SkipWhile(static word => word != "--"),
            ]);
            shown.Output.Should().Contain(PasswordBase64, string.Join(' ', words)).And.NotContain("hidden");
        }
    }

    [Fact]
    public async Task ValuesOnly_WarnOnceOfPlaceholders()
    {
        await member.Client.Kv.PutAsync("warned/a", Secret());
        await member.Client.Kv.PutAsync("warned/b", Secret());
        string[] words = ["get", "warned/", "--prefix", "--decode", "--print-value-only"];

        (await member.CtlAsync(words))
            .Errors.Should()
            .Be("Warning: the output has placeholders for the data of Secrets; --show-secrets prints the data\n");
        (await member.CtlAsync([.. words, "--show-secrets"])).Errors.Should().BeEmpty();
    }

    [Fact]
    public async Task KeysOnly_SayNothingOfTheValues()
    {
        await member.Client.Kv.PutAsync("keys-only", Pod());
        JsonNode
            .Parse(await member.SucceedAsync("get", "keys-only", "--keys-only", "--decode", "-w", "json"))!
            .AsObject()
            .Select(static field => field.Key)
            .Should()
            .Equal("key", "create_revision", "mod_revision", "version");
    }

    [Fact]
    public async Task InteractiveWatch_LetsALineInheritDecode() =>
        (
            await ChildProcess.RunAsync(
                Checkout.Ctl,
                ["--endpoints", member.Server.Endpoint, "watch", "-i", "--decode"],
                "watch a --show-secrets\n"
            )
        )
            .Errors.Should()
            .Be("Error: error reading watch request line: EOF\n");

    [Fact]
    public async Task Get_EscapesKeysAndValues_OnlyWithTheFlag()
    {
        await member.Client.Kv.PutAsync("text/\e[2J\n", "é\u202e\a");
        await member.Client.Kv.PutAsync(
            new byte[] { (byte)'t', (byte)'e', (byte)'x', (byte)'t', 0xFF },
            new byte[] { 0, 0x9B }
        );

        (await member.SucceedAsync("get", "text/", "--prefix")).Should().Be("text/\e[2J\n\né\u202e\a\n");
        (await member.SucceedAsync("get", "text", "--prefix", "--decode"))
            .Should()
            .Match("text/\\u001b[2J\\n\né\\u202e\\u0007\n\"text\\xff\"\n# 2 bytes\n00000000  00 9b *|..|\n");
        var lines = (await member.SucceedAsync("get", "text", "--prefix", "--decode", "-w", "json")).Split('\n')[..^1];
        lines.Should().AllSatisfy(static line => line.Should().MatchRegex("^[ -~]+$"));
        lines
            .Select(static line => JsonNode.Parse(line)!)
            .Select(static json => $"{json["key"]}|{json["key_base64"]}|{json["format"]}|{json["value"]}")
            .Should()
            .Equal("text/\e[2J\n||text|é\u202e\a", "|dGV4dP8=|bytes|AJs=");
    }

    [Theory]
    [InlineData("get a --show-secrets", "need --decode")]
    [InlineData("watch a --show-managed-fields", "need --decode")]
    [InlineData("get a --decode --hex", "without `--hex`")]
    [InlineData("history a -w protobuf", "`--write-out=json`")]
    [InlineData("history", "one argument")]
    [InlineData("get a --skip-hash-check", "needs --snapshot")]
    [InlineData("archive revert file:///none --prefix a --to-revision 1 --decode", "needs --dry-run")]
    public async Task FlagsThatDoNotFit_AreRefused(string words, string error) =>
        (await member.CtlAsync(words.Split(' ')))
            .Should()
            .Match<ProcessResult>(result => result.ExitCode == 128 && result.Errors.Contains(error));

    [Fact]
    public async Task Transaction_RefusesAGetFromASnapshot() =>
        (
            await ChildProcess.RunAsync(
                Checkout.Ctl,
                ["--endpoints", member.Server.Endpoint, "txn"],
                "\nget a --snapshot b\n\n\n"
            )
        )
            .Errors.Should()
            .Be("Error: invalid txn request: get a --snapshot b\n");

    [GeneratedRegex(@"^```sh\n(.*?)^```\n\n```\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"(?<=revision )\d+")]
    private static partial Regex Revisions();
}
