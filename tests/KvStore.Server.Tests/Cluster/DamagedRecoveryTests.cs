using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>`kvctl member recover` and `kvctl defrag` for a cluster's only member, whose store is damaged.</summary>
[Trait("Tier", "e2e")]
public sealed class DamagedRecoveryTests : IDisposable
{
    /// <summary>Larger than a block of the store, so that a block ends after each such value.</summary>
    private const int ValueBytes = 10_000;

    private readonly TestFolder _folder = new();
    private readonly SortedDictionary<string, ByteString> _expected = new(StringComparer.Ordinal);
    private ServerProcess _member;
    private KvClient _client;

    public DamagedRecoveryTests()
    {
        _member = ServerProcess.OneMember(Checkout.Server, Data);
        _client = new KvClient(_member.Endpoint);
    }

    private string Data => _folder.Combine("data");

    private string[] Tables => Directory.GetFiles(Data + "/member/snap", "*.sst", SearchOption.AllDirectories);

    public void Dispose()
    {
        _client.Dispose();
        _member.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("split")]
    [InlineData("unified")]
    public async Task DamagedValues_CostOnlyTheKeysWhoseCurrentValueIsHit(string layout)
    {
        const string OddKey = "lost\n\u001b[2J";
        _member = _member.With($"--store-layout={layout}");
        await StartWithoutTheLogsBeginningAsync();
        await PutAsync(OddKey);
        var current = await PutAsync(OddKey);
        var old = await PutAsync("rewritten");
        await PutAsync("deleted");
        await _client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("deleted") });
        _expected.Remove("deleted");
        var afterDeletion = await PutAsync("neighbour");
        await PutAsync("neighbour");
        await PutAsync("rewritten");
        await _member.TerminateAsync();
        Damage(current, old, afterDeletion);
        var before = Checksums(Data + "/member");

        var defrag = await Kvctl.Plain.RunAsync("defrag", "--data-dir", Data);
        var dryRun = await RecoverAsync("--dry-run");
        var withoutLeap = await RecoverAsync("--bump-revision=1");
        Checksums(Data + "/member").Should().Equal(before);
        var recovery = await RecoverAsync();

        defrag.ExitCode.Should().Be(1);
        defrag.Errors.Should().Contain("kvctl member recover");
        withoutLeap.Errors.Should().Contain("watchers would not notice");
        LostKeys(dryRun).Should().Equal(@"lost\n\x1b[2J");
        LostKeys(recovery).Should().Equal(LostKeys(dryRun));
        recovery.Output.Should().EndWith("keys lost: 1\n");
        Checksums(Directory.GetDirectories(Data, "before-*").Max() + "/member").Should().Equal(before);
        _expected.Remove(OddKey);
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task Export_FromTheRunningMember_NamesTheKeyThatItCannotRead()
    {
        await StartWithoutTheLogsBeginningAsync();
        await PutAsync("intact");
        await PutAsync("lost");
        var lost = await PutAsync("lost");
        await RestartAsync();
        await _member.KillAsync();
        Damage(lost);
        _member.Start();
        await _member.UntilReadyAsync();

        var export = await Kvctl.Plain.RunAsync("export", "--endpoints", _member.Endpoint);

        export.ExitCode.Should().Be(1);
        export.Errors.Should().ContainAll("no member at the endpoints can read the key \"lost\"", "--data-dir");
    }

    [Fact]
    public async Task Export_OfADamagedDirectory_HasTheReadableKeys_ListsTheOthers_AndChangesNothing()
    {
        await StartWithoutTheLogsBeginningAsync();
        await PutAsync("lost");
        var lost = await PutAsync("lost");
        var sound = await PutAsync("sound");
        await RestartAsync();
        await PutAsync("only in the log");
        await _member.KillAsync();
        Damage(lost);
        var before = Checksums(Data);
        var file = _folder.Combine("keys.jsonl");

        var export = await Kvctl.Plain.RunAsync("export", "--data-dir", Data, "--output", file);

        export.ExitCode.Should().Be(1);
        export
            .Errors.Should()
            .ContainAll("lost key: \"lost\"\n", "keys exported: 2,", "the export is written, but lacks");
        (await File.ReadAllTextAsync(file))
            .Should()
            .ContainAll("only in the log", sound.ToBase64())
            .And.NotContain("\"lost\"");
        (await Kvctl.Plain.RunAsync("export", "sound", "--data-dir", Data)).ExitCode.Should().Be(0);
        Checksums(Data).Should().Equal(before);
    }

    [Fact]
    public async Task Export_OfAStoreWithoutItsLog_HasItsKeys_AndSaysThatLaterWritesMayBeMissing()
    {
        await StartAsync();
        var value = await PutAsync("stored");
        await _member.TerminateAsync();
        Directory.Delete(Data + "/member/wal", recursive: true);
        var before = Checksums(Data);

        var export = await Kvctl.Plain.RunAsync("export", "--data-dir", Data);
        var recovery = await RecoverAsync("--force");

        export.Output.Should().Contain(value.ToBase64());
        export.Errors.Should().ContainAll("without the log", "--wal-dir", "lacks any writes after entry");
        recovery.Errors.Should().Contain("kvctl export --data-dir");
        (export.ExitCode, recovery.ExitCode).Should().Be((1, 1));
        Checksums(Data).Should().Equal(before);
    }

    [Fact]
    public async Task DamagedLog_WhoseEntryTheStoreHas_StopsNoStart()
    {
        await StartAsync();
        var old = await PutAsync("old");
        await PutAsync("later");
        await PutAsync("last");
        await _member.TerminateAsync();
        Flip(Directory.GetFiles(Data + "/member/wal", "*.wal").Single(), old.Span[100..124]);

        using var check = ChildProcess.Start(Checkout.Server, ["check", "--data-dir", Data]);
        var checking = await check.FinishAsync("", Timeouts.Usual);

        checking.ExitCode.Should().Be(0);
        (checking.Output + checking.Errors).Should().Contain("the log is damaged");
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task DamagedHead_OfTheOnlyFileOfTheLog_CostsARecoveryNothing()
    {
        await StartAsync();
        foreach (var key in new[] { "first", "second", "third" })
            await PutAsync(key);
        await _member.TerminateAsync();
        using (var log = File.OpenWrite(Directory.GetFiles(Data + "/member/wal", "*.wal").Single()))
            log.Write(new byte[4096]);

        var recovery = await RecoverAsync();

        recovery.ExitCode.Should().Be(0, recovery.Errors);
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task DamagedLog_WhoseEntryTheStoreLacks_IsRecoveredUpToThere_OnlyByForce()
    {
        await StartAsync();
        await PutAsync("kept");
        var lost = await PutAsync("lost");
        await PutAsync("later");
        await _member.KillAsync();
        Flip(Directory.GetFiles(Data + "/member/wal", "*.wal").Single(), lost.Span[100..124]);
        _expected.Remove("lost");
        _expected.Remove("later");

        var export = await Kvctl.Plain.RunAsync("export", "--data-dir", Data);
        var refused = await RecoverAsync();
        var forced = await RecoverAsync("--force");

        export.Output.Should().Contain("\"kept\"");
        refused.Errors.Should().ContainAll("the log is damaged", "use --force");
        (export.ExitCode, refused.ExitCode, forced.ExitCode).Should().Be((1, 1, 0));
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task Export_OfADirectoryWhoseLogIsDamaged_HasTheEarlierWrites_AndFails()
    {
        await StartAsync();
        await PutAsync("earlier");
        var damaged = await PutAsync("damaged");
        await PutAsync("later");
        await PutAsync("last");
        await _member.KillAsync();
        Flip(Directory.GetFiles(Data + "/member/wal", "*.wal").Single(), damaged.Span[100..124]);

        var export = await Kvctl.Plain.RunAsync("export", "--data-dir", Data);

        export.ExitCode.Should().Be(1);
        export.Errors.Should().ContainAll("keys exported: 1,", "the unreadable end of the log");
        export.Output.Should().Contain("earlier");
    }

    [Fact]
    public async Task DamagedCompactedValue_CostsNothing_NotEvenTheHistory()
    {
        await StartWithoutTheLogsBeginningAsync();
        var dead = await PutAsync("key");
        var old = await PutAsync("key");
        await _client.Kv.CompactAsync(new CompactionRequest { Revision = 3, Physical = true });
        await PutAsync("key");
        await _member.TerminateAsync();
        Damage(dead);

        var recovery = await RecoverAsync("--bump-revision=0");

        recovery.Errors.Should().ContainAll("the store is damaged", "keys lost:     0");
        await MustServeTheExpectedKeysAsync();
        var past = await _client.Kv.RangeAsync(new RangeRequest { Key = Bytes("key"), Revision = 3 });
        past.Kvs.Single().Value.Should().Equal(old);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(100)]
    public async Task MissingOrCutFileOfValues_CostsItsKeys(int keptBytes)
    {
        await StartWithoutTheLogsBeginningAsync();
        await PutAsync("earlier");
        await PutAsync("lost");
        await RestartAsync();
        var file = await PutAsync("lost");
        await RestartAsync();
        await PutAsync("later");
        await _member.KillAsync();
        var path = TableWith(file.Span);
        if (keptBytes < 0)
            File.Delete(path);
        else
            await File.WriteAllBytesAsync(path, File.ReadAllBytes(path)[..keptBytes]);

        LostKeys(await RecoverAsync()).Should().Equal("lost");

        _expected.Remove("lost");
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task DamagedKeyTable_CostsNothing_UnlessValuesAreDamagedToo()
    {
        await StartWithoutTheLogsBeginningAsync();
        var names = Enumerable.Range(0, 30).Select(static _ => RandomName()).Order(StringComparer.Ordinal).ToList();
        foreach (var name in names)
            await PutAsync(name);
        await _member.TerminateAsync();
        var value = _expected[names[0]];
        var values = TableWith(value.Span);
        var row = Bytes(names[15][100..132]);
        Flip(Tables.Single(path => path != values && Contains(path, row.Span)), row.Span);
        var sound = await File.ReadAllBytesAsync(values);
        Damage(value);

        (await RecoverAsync()).Errors.Should().ContainAll("the losses are unknown", "restore a backup");

        await File.WriteAllBytesAsync(values, sound);
        (await RecoverAsync()).Errors.Should().ContainAll("the store is damaged", "keys lost:     0");
        await MustServeTheExpectedKeysAsync();
    }

    [Fact]
    public async Task DamagedUsers_AreRefused_AndNothingChanges()
    {
        // In the split layout, the same block has the deletion marks, so the store would not even open.
        _member = _member.With("--store-layout=unified");
        await StartWithoutTheLogsBeginningAsync();
        var role = await AddRoleAsync();
        await _member.TerminateAsync();
        Damage(role);
        var before = Checksums(Data);

        var recovery = await RecoverAsync("--force");

        recovery.ExitCode.Should().Be(1);
        recovery.Errors.Should().ContainAll("leases, users or members cannot be read", ".sst", "restore a backup");
        recovery.Errors.Should().MatchRegex("start all members first.*recover another member");
        Checksums(Data).Should().Equal(before);
    }

    [Fact]
    public async Task AnyDamage_WhileTheLogHasEveryWrite_CostsNothing()
    {
        await StartAsync();
        var value = await PutAsync("key");
        var role = await AddRoleAsync();
        await _member.TerminateAsync();
        Damage(value, role);

        var recovery = await RecoverAsync();

        recovery.Errors.Should().ContainAll("keys lost:     0", "this data has never had another member");
        await MustServeTheExpectedKeysAsync();
        (await Kvctl.At(_member.Endpoint).SucceedAsync("role", "list")).Should().Contain(role.ToStringUtf8());
    }

    /// <summary>The first write only returns a lost value, and the second one stores a lost value again.</summary>
    [Fact]
    public async Task WriteInTheLogThatNeedsALostValue_EndsTheLog_OnlyIfForced()
    {
        await StartWithoutTheLogsBeginningAsync();
        var returned = await PutAsync("replaced");
        var copied = await PutAsync("copied");
        await RestartAsync();
        _expected["replaced"] = Bytes("new");
        await _client.Kv.PutAsync(
            new PutRequest
            {
                Key = Bytes("replaced"),
                Value = Bytes("new"),
                PrevKv = true,
            }
        );
        await _client.Kv.PutAsync(new PutRequest { Key = Bytes("copied"), IgnoreValue = true });
        await _client.Kv.PutAsync(new PutRequest { Key = Bytes("later") });
        await _member.KillAsync();
        Damage(returned, copied);

        var refused = await RecoverAsync();
        var forced = await RecoverAsync("--force");

        refused.ExitCode.Should().Be(1);
        refused.Errors.Should().ContainAll("needs a value that cannot be read", "use --force");
        forced.Errors.Should().Contain("will lack the writes of entries");
        LostKeys(forced).Should().Equal("copied");
        _expected.Remove("copied");
        await MustServeTheExpectedKeysAsync();
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>A long name that does not compress, so that it can be found in the store's files.</summary>
    private static string RandomName() => Convert.ToBase64String(RandomNumberGenerator.GetBytes(1500));

    private static List<string> LostKeys(ProcessResult result)
    {
        result.ExitCode.Should().Be(0, result.Errors);
        var lines = Regex.Matches(result.Errors, "^lost key: +\"(.*)\"$", RegexOptions.Multiline);
        return [.. lines.Select(static line => line.Groups[1].Value)];
    }

    private static List<string> Checksums(string directory) =>
        [
            .. Directory
                .GetFiles(directory, "*", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
                .Select(path =>
                    path[directory.Length..] + Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))
                ),
        ];

    private static bool Contains(string path, ReadOnlySpan<byte> bytes) =>
        File.ReadAllBytes(path).AsSpan().IndexOf(bytes) >= 0;

    private static void Flip(string path, ReadOnlySpan<byte> bytes)
    {
        var content = File.ReadAllBytes(path);
        content[content.AsSpan().IndexOf(bytes)] ^= 4;
        File.WriteAllBytes(path, content);
    }

    private string TableWith(ReadOnlySpan<byte> value)
    {
        var part = value[100..124].ToArray();
        return Tables.Single(path => Contains(path, part));
    }

    private void Damage(params ByteString[] values)
    {
        foreach (var value in values)
            Flip(TableWith(value.Span), value.Span[100..124]);
    }

    private async Task StartAsync()
    {
        _member.Start();
        await _member.UntilReadyAsync();
        _client.Dispose();
        _client = new KvClient(_member.Endpoint);
    }

    /// <summary>A stop flushes the store, so later values get another file.</summary>
    private async Task RestartAsync()
    {
        await _member.TerminateAsync();
        await StartAsync();
    }

    /// <summary>The log of recovered data begins after its store, as that of a long-running member does.</summary>
    private async Task StartWithoutTheLogsBeginningAsync()
    {
        await StartAsync();
        await _member.TerminateAsync();
        await Kvctl.Plain.SucceedAsync("member", "recover", "--data-dir", Data, "--bump-revision=0");
        await StartAsync();
    }

    private async Task<ByteString> PutAsync(string key)
    {
        var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(ValueBytes));
        await _client.Kv.PutAsync(new PutRequest { Key = Bytes(key), Value = value });
        return _expected[key] = value;
    }

    private async Task<ByteString> AddRoleAsync()
    {
        var name = RandomName();
        await Kvctl.At(_member.Endpoint).SucceedAsync("role", "add", name);
        return Bytes(name);
    }

    private Task<ProcessResult> RecoverAsync(params string[] flags) =>
        Kvctl.Plain.RunAsync(["member", "recover", "--data-dir", Data, .. flags]);

    private async Task MustServeTheExpectedKeysAsync()
    {
        await StartAsync();
        var all = await _client.Kv.RangeAsync(new RangeRequest { Key = Bytes("\0"), RangeEnd = Bytes("\0") });
        all.Kvs.Select(static pair => KeyValuePair.Create(pair.Key.ToStringUtf8(), pair.Value))
            .Should()
            .Equal(_expected);
        var ctl = Kvctl.At(_member.Endpoint);
        await ctl.SucceedAsync("endpoint", "hashkv");
        await ctl.SucceedAsync("snapshot", "save", _folder.Combine("backup.db"));
    }
}
