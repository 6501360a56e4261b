using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.ExportFiles;

namespace KvStore.Ctl.Tests;

/// <summary>`export` and `import` with a member of their own, whose revision only these tests change.</summary>
[Trait("Tier", "e2e")]
public sealed class ImportTests(OneMember member) : IClassFixture<OneMember>, IDisposable
{
    private readonly KvClient _client = new(
        new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = TimeSpan.FromMinutes(1) }
    );

    public void Dispose() => _client.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task RandomKeysAndValues_ExportedAndImportedUnderAnotherPrefix_KeepEveryByte(int seed)
    {
        var random = new Random(seed);
        var from = $"from{seed}/";
        var to = $"to{seed}/";
        var model = new SortedDictionary<ByteString, ByteString>(Comparer<ByteString>.Create(ArchivedKeys.Compare));
        while (model.Count < 300)
            model[RandomBytes(random)] = RandomBytes(random);
        await Task.WhenAll(
            model.Select(pair =>
                _client.Kv.PutAsync(
                    new PutRequest { Key = GoText.ToBytes(from + GoText.OfBytes(pair.Key)), Value = pair.Value }
                )
            )
        );

        var file = await SucceedAsync("export", from);
        (await ImportAsync(file, "--dest-prefix", to)).ExitCode.Should().Be(0);

        var copied = await RangeAsync(to);
        copied.Kvs.Select(pair => ByteString.CopyFrom(pair.Key.Span[to.Length..])).Should().Equal(model.Keys);
        copied.Kvs.Select(static pair => pair.Value).Should().Equal(model.Values);
        (await SucceedAsync("export", from)).Should().Be(file);
        (await ImportAsync(file, "--dest-prefix", to, "--overwrite"))
            .Should()
            .Be(new ProcessResult(0, "", "imported: 0 created, 0 changed, 0 deleted, 300 equal\n"));
        (await RevisionAsync()).Should().Be(copied.Header.Revision);
    }

    [Fact]
    public async Task Import_OverwritesAndDeletes_OnlyWhenToldTo()
    {
        await ImportAsync(Of("told", "/differs=old", "/extra=old", "/same=1", "0=outside"));
        var file = Of("told/", "same=1", "new=1", "differs=1");
        string[] all = ["--overwrite", "--delete-missing", "--prefix", "told/"];
        var revision = await RevisionAsync();

        (await ImportAsync(file, [.. all, "--dry-run"]))
            .Should()
            .Be(
                new ProcessResult(
                    0,
                    "delete \"told/extra\"\nchange \"told/differs\"\ncreate \"told/new\"\n",
                    "would import: 1 created, 1 changed, 1 deleted, 1 equal\n"
                )
            );
        (await RevisionAsync()).Should().Be(revision);

        var plain = await ImportAsync(file);
        plain.ExitCode.Should().Be(1);
        plain.Errors.Should().EndWith("left so: \"told/differs\"; --overwrite replaces them\n");
        (await SucceedAsync("export", "told/")).Should().Be(Of("told/", "differs=old", "extra=old", "new=1", "same=1"));

        (await ImportAsync(file, "--overwrite")).Output.Should().Be("change \"told/differs\"\n");
        (await ImportAsync(file, all)).Output.Should().Be("delete \"told/extra\"\n");
        (await SucceedAsync("export", "told")).Should().Be(Of("told", "/differs=1", "/new=1", "/same=1", "0=outside"));
    }

    [Fact]
    public async Task Prefix_SelectsKeysOfTheFile_AndDeletesOnlyUnderTheDestination()
    {
        await ImportAsync(Of("part", "/a/stays=1", "-copy/extra=1", "-copy/x=1"));

        var result = await ImportAsync(
            Of("part/", "a/x=1", "b/y=2"),
            ["--prefix", "part/a/", "--dest-prefix", "part-copy/", "--delete-missing"]
        );

        result.Errors.Should().EndWith("keys of the file that lack --prefix: 1\n");
        (await SucceedAsync("export", "part")).Should().Be(Of("part", "-copy/x=1", "/a/stays=1"));
    }

    /// <summary>
    /// Another client changes key 100 after the import has compared it, and key 999 before the import compares it.
    /// </summary>
    [Theory]
    [InlineData("overwritten/", "--overwrite")]
    [InlineData("deleted/", "--delete-missing", "--force")]
    public async Task KeysChangedMeanwhile_AreNamedAndLeft(string prefix, params string[] flags)
    {
        await ImportAsync(Of(prefix, Numbered(1000, "old")));
        var file = Of(prefix, Numbered(flags[0] == "--overwrite" ? 1000 : 0, "new"));
        using var output = new InterferingOutput(async () =>
        {
            await _client.Kv.PutAsync(prefix + "100", "theirs");
            await _client.Kv.PutAsync(prefix + "999", "theirs");
        });

        var result = await RunAsync(file, output, ["import", "--prefix", prefix, .. flags]);

        result.ExitCode.Should().Be(1);
        result.Errors.Should().Match($"* 998 *meanwhile, and left so: \"{prefix}100\", \"{prefix}999\"\n");
        (await RangeAsync(prefix)).Kvs.Count(static pair => pair.Value.ToStringUtf8() == "theirs").Should().Be(2);
    }

    [Fact]
    public async Task Import_StoppedByALimit_GoesOnWhenRepeated_AndDeletesBeforeItPuts()
    {
        var file = Of("limit/", Numbered(100, "1"));
        await SucceedAsync("limit", "set", "limit/", "--keys", "70");
        (await ImportAsync(file)).Errors.Should().Match("stopped at \"limit/064\", after 64 created*key limit*");

        await SucceedAsync("limit", "set", "limit/", "--keys", "100");
        await _client.Kv.PutAsync("limit/z", "takes the last place");
        (await ImportAsync(file, "--prefix", "limit/", "--delete-missing"))
            .Errors.Should()
            .Be("imported: 36 created, 0 changed, 1 deleted, 64 equal\n");
    }

    [Theory]
    [InlineData(3, "line 4: the key \"bad/a\" is also in line 2", "a=2")]
    [InlineData(3, "line 4: invalid JSON", "c=\\x")]
    [InlineData(3, "line 4: the value is too large", "c=12345678901234567890", "--max-request-bytes=20")]
    [InlineData(3, "line 4: without its prefix, the key is empty", "=1", "--dest-prefix=")]
    [InlineData(128, "--delete-missing needs --prefix", "c=1", "--delete-missing")]
    [InlineData(128, "the file has only the prefix \"bad/\"", "c=1", "--delete-missing", "--prefix=ba")]
    [InlineData(128, "no key of the file has that --prefix", "c=1", "--delete-missing", "--prefix=bad/x")]
    [InlineData(
        128,
        "would delete in the whole store",
        "c=1",
        "--delete-missing",
        "--prefix=bad/",
        "--dest-prefix",
        ""
    )]
    [InlineData(1, "--above-revision adds at most 1000000", "c=1", "--above-revision=2000000")]
    public async Task WrongFileOrFlag_WritesNothing(int code, string message, string third, params string[] flags)
    {
        var revision = await RevisionAsync();

        var result = await ImportAsync(Of("bad/", "a=1", "b=1", third), flags);

        result.Errors.Should().Contain(message);
        result.ExitCode.Should().Be(code);
        (await RevisionAsync()).Should().Be(revision);
    }

    [Fact]
    public async Task Lease_IsGrantedAgainForTheTimeThatItHadLeft_ButNotByADryRun()
    {
        var lease = await _client.Lease.GrantAsync(TimeSpan.FromHours(1));
        await SucceedAsync("put", "leased/a", "1", "--lease", lease.ToString());
        await SucceedAsync("put", "leased/b", "1", "--lease", lease.ToString());
        var file = await SucceedAsync("export", "leased/");
        await _client.Lease.RevokeAsync(lease);

        await ImportAsync(file, "--dry-run");
        (await _client.Lease.TimeToLiveAsync(lease)).Should().BeNull();
        (await ImportAsync(file)).ExitCode.Should().Be(0);

        (await RangeAsync("leased/")).Kvs.Select(static pair => pair.Lease).Should().Equal(lease.Value, lease.Value);
        (await _client.Lease.TimeToLiveAsync(lease))!.Value.TotalSeconds.Should().BeInRange(3000, 3600);
        (await ImportAsync(file)).Errors.Should().EndWith(" 2 equal\n");
        (await ImportAsync(file, "--dest-prefix", "joined/")).Errors.Should().Contain(" 2 created");
    }

    [Fact]
    public async Task KeyWhoseLeaseIsGone_IsSkipped_UnlessItIsMeantToStay()
    {
        var lease = await _client.Lease.GrantAsync(TimeSpan.FromHours(1));
        await SucceedAsync("put", "gone/a", "1", "--lease", lease.ToString());
        var answer = await SucceedAsync("get", "--prefix", "gone/", "-w", "json");
        var revision = await RevisionAsync();
        await _client.Lease.RevokeAsync(lease);

        foreach (var file in new[] { answer, await SucceedAsync("export", "gone/", $"--rev={revision}") })
            (await ImportAsync(file)).Output.Should().Be("skip \"gone/a\" (its lease is gone)\n");
        (await RangeAsync("gone/")).Kvs.Should().BeEmpty();

        await ImportAsync(answer, "--without-lease");
        (await SucceedAsync("export", "gone/")).Should().Be(Of("gone/", "a=1"));
    }

    [Fact]
    public async Task AboveRevision_GivesTheKeysHigherRevisions_AndLeavesNoOtherKey()
    {
        var above = await RevisionAsync() + 500;

        await ImportAsync(Of("raised/", "a=1"), $"--above-revision={above}");

        (await RangeAsync("raised/")).Kvs.Single().ModRevision.Should().BeInRange(above + 1, above + 100);
        (await RangeAsync("/kvctl-import/")).Kvs.Should().BeEmpty();
    }

    [Fact]
    public async Task Import_AtARateLimit_Waits_AlsoWhileItRaisesTheRevision()
    {
        await SucceedAsync("limit", "set", "slow/", "--writes-per-second", "50");
        await SucceedAsync("limit", "set", "/kvctl-import/", "--writes-per-second", "50");
        var file = Of("slow/", Numbered(130, "1"));

        var result = await ImportAsync(file, $"--above-revision={await RevisionAsync() + 60}");
        await SucceedAsync("limit", "remove", "/kvctl-import/");

        result.ExitCode.Should().Be(0, result.Errors);
        (await SucceedAsync("export", "slow/")).Should().Be(file);
    }

    [Fact]
    public async Task Export_WhileKeysChange_HasOneRevision()
    {
        var file = Of("moving/", Numbered(200, "old"));
        await ImportAsync(file);
        using var output = new InterferingOutput(() => _client.Kv.PutAsync("moving/199", "new"));

        (await RunAsync("", output, "export", "moving/")).Output.Should().Be(file);
    }

    /// <summary>
    /// The test uses two sizes, because the client reports different errors for a response slightly above its receive
    /// limit and for a response far above it.
    /// </summary>
    [Theory]
    [InlineData(10)]
    [InlineData(26)]
    public async Task Export_OfLargeValuesAfterSmallOnes_TakesSmallerPages(int mebibytes)
    {
        var prefix = $"large{mebibytes}/";
        var large = new string('x', 1 << 20);
        var file = Of(prefix, [.. Numbered(70, "1"), .. Numbered(mebibytes, large).Select(static pair => "z" + pair)]);
        (await ImportAsync(file)).ExitCode.Should().Be(0);

        var result = await RunAsync("", new StringWriter(), "export", prefix, "--debug");

        Assert.True(result.Output == file, result.Errors);
        result
            .Errors.AsSpan()
            .Count("KV/Range")
            .Should()
            .BeGreaterThan(2, "the second page would have all large values");
    }

    [Fact]
    public async Task Export_OnATerminal_ShowsProgress_AndSoDoesImport()
    {
        var file = Of("shown/", Numbered(100, "1"));
        foreach (var (words, text) in new[] { ("import", " / 100 ["), ("export shown/", "\u001b[Kkeys exported") })
        {
            var time = new FakeTimeProvider();
            CtlRun? run = null;
            using var output = new InterferingOutput(() =>
                Until.TrueAsync(() =>
                {
                    time.Advance(ProgressLine.Silence);
                    return run!.Errors.Contains(text, StringComparison.Ordinal);
                })
            );
            run = new CtlRun
            {
                InputBytes = new MemoryStream(Encoding.Latin1.GetBytes(file)),
                OutputWriter = output,
                HasTerminal = true,
                Time = time,
            };

            (await run.RunAtAsync(member.Endpoint, words.Split(' '))).Should().Be(0);
        }
    }

    [Fact]
    public async Task Undo_WhoseResultFitsTheLimit_Succeeds()
    {
        await SucceedAsync("limit", "set", "fits/", "--bytes", "30000");
        await _client.Kv.PutAsync("fits/z", new byte[28_000]);
        var file = Of("fits/", [.. Numbered(100, new string('x', 200)), "z=small"]);

        var result = await ImportAsync(file, "--overwrite");

        result.Errors.Should().Be("imported: 100 created, 1 changed, 0 deleted, 0 equal\n");
        (await SucceedAsync("export", "fits/")).Should().Be(file);
    }

    [Theory]
    [InlineData("s1/template/", "s1/team1", "s1/team10/a", "longer names")]
    [InlineData("s2/team1", "s2/team1", "s2/team1-prod/a", "longer names")]
    [InlineData("s3:team1", "s3:team1", "s3:team10:a", "longer names")]
    [InlineData("s4/template", "s4/team1/", "s4/team1/a", "ends with a slash")]
    [InlineData("s5/template/", "s5/", "s5/team1/a", "its last part")]
    [InlineData("", "s6/team2/", "s6/team2/a", "a wrong prefix")]
    [InlineData("s7/team1/", "s7/t/", "s7/t/a/1", "a wrong prefix")]
    public Task DeleteMissing_WithASlipInAPrefix_NeedsForce(string source, string target, string key, string doubt) =>
        ShouldNeedForceAsync(Of(source, "x=1"), key, doubt, "--prefix", source, "--dest-prefix", target);

    [Fact]
    public async Task DeleteMissing_WithAFileThatMayLackKeys_NeedsForce()
    {
        await ShouldNeedForceAsync(Of("empty/"), "empty/a", "has no keys", "--prefix=empty/");

        await _client.Kv.PutAsync("single/a", "1");
        var answer = await SucceedAsync("get", "single/a", "-w", "json");
        await ShouldNeedForceAsync(answer, "single/b", "etcdctl's output", "--prefix=single/");

        var garbled = Encoding.Unicode.GetBytes("\ufeff" + Of("town/", "Z├╝rich=1"));
        await ShouldNeedForceAsync(Encoding.Latin1.GetString(garbled), "town/Zürich", "UTF-16", "--prefix=town/");
    }

    [Theory]
    [InlineData("m1/team1", "m1/team1/old")]
    [InlineData("m2user", "m2user7")]
    [InlineData("m3/beta-", "m3/beta-old")]
    [InlineData("m4:", "m4:a/b")]
    public async Task DeleteMissing_WithAPrefixThatHasNoNeighbours_NeedsNoSlash(string prefix, string key)
    {
        await _client.Kv.PutAsync(key, "1");

        var result = await ImportAsync(Of(prefix, "x=1"), "--delete-missing", "--prefix", prefix);

        result.Errors.Should().Be("imported: 1 created, 0 changed, 1 deleted, 0 equal\n");
    }

    [Fact]
    public async Task Copies_OfLeasedKeys_GetALeaseEach_UnlessTheyAreToJoin()
    {
        var lease = await _client.Lease.GrantAsync(TimeSpan.FromHours(1));
        await _client.Kv.PutAsync("original/a", "1", new PutOptions { Lease = lease });
        var file = await SucceedAsync("export", "original/");

        await ImportAsync(file, "--dest-prefix=copies/1/");
        await ImportAsync(file, "--dest-prefix=copies/2/");

        var leases = (await RangeAsync("copies/")).Kvs.Select(static pair => pair.Lease);
        leases.Should().HaveCount(2).And.OnlyHaveUniqueItems().And.NotContain([0, lease.Value]);
        (await ImportAsync(file, "--dest-prefix=copies/1/")).Errors.Should().EndWith(" 1 equal\n");
        await ImportAsync(file, "--dest-prefix=copies/3/", "--change-leases");
        (await RangeAsync("copies/3/")).Kvs.Single().Lease.Should().Be(lease.Value);
    }

    [Fact]
    public async Task Undo_LeavesWhatASessionHolds_AndWhatItHasReleased()
    {
        await using var session = await _client.OpenSessionAsync(TimeSpan.FromHours(1));
        await _client.Kv.PutAsync("living/owner", "nobody");
        var released = await session.LockAsync("living/released");
        var file = await SucceedAsync("export", "living/");
        await released.DisposeAsync();
        await using var held = await session.LockAsync("living/held");
        await _client.Kv.PutAsync("living/owner", "me", new PutOptions { Lease = session.Lease });
        var revision = await RevisionAsync();
        string[] undo = ["--prefix=living/", "--overwrite", "--delete-missing"];

        var result = await ImportAsync(file, undo);

        (result.ExitCode, await RevisionAsync()).Should().Be((0, revision));
        result.Errors.Should().Contain("belong to a living lease: 3;");
        (await ImportAsync(file, [.. undo, "--change-leases"]))
            .Errors.Should()
            .Contain("1 created, 1 changed, 1 deleted");
    }

    [Fact]
    public async Task Lease_WithKeysInSeveralBatches_KeepsItsIdForAll()
    {
        var lines = Enumerable
            .Range(0, 600)
            .Select(static number => $$"""{"key":"shared/{{number}}","value":"","lease":"7","ttl":600}""");

        await ImportAsync(First("shared/") + string.Join('\n', lines) + Last);

        (await RangeAsync("shared/")).Kvs.Should().HaveCount(600).And.OnlyContain(static pair => pair.Lease == 7);
    }

    [Fact]
    public async Task Export_ToAFile_IsPrivate_AndWholeOrNotAtAll()
    {
        using var folder = new TestFolder();
        var path = folder.Combine("keys.jsonl");
        await _client.Kv.PutAsync("saved/town", "Zürich");

        (await SucceedAsync("export", "saved/", "--output", path)).Should().BeEmpty();
        var failed = await RunAsync("", new StringWriter(), "export", "saved/", "-o", path, "--rev=999999999");
        var refused = await RunAsync("", new StringWriter(), "export", "--snapshot", path, "-o", path);

        (failed.ExitCode, refused.ExitCode).Should().Be((1, 128));
        (await File.ReadAllTextAsync(path)).Should().Be(Of("saved/", "town=Zürich"));
        Directory.GetFiles(folder.Path).Should().Equal(path);
        new FileInfo(path).UnixFileMode.Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    [Fact]
    public async Task Export_OfAPrefixWithoutKeys_Warns()
    {
        var result = await RunAsync("", new StringWriter(), "export", "app.jsonl");

        (result.ExitCode, result.Output).Should().Be((0, Of("app.jsonl")));
        result.Errors.Should().Contain("no key has this prefix");
    }

    [Fact]
    public async Task Export_WithoutKeys_LeavesAnExistingFile()
    {
        using var folder = new TestFolder();
        var path = folder.Combine("good");
        await File.WriteAllTextAsync(path, "good");

        var result = await RunAsync("", new StringWriter(), "export", "typo/", "-o", path);

        (result.ExitCode, await File.ReadAllTextAsync(path)).Should().Be((128, "good"));
        result.Errors.Should().NotContain("use --output");
        Directory.GetFiles(folder.Path).Should().Equal(path);
    }

    [Fact]
    public async Task Export_ToALink_WritesItsTarget()
    {
        using var folder = new TestFolder();
        Directory.CreateDirectory(folder.Combine("a/b"));
        Directory.CreateSymbolicLink(folder.Combine("short"), "a/b");
        File.CreateSymbolicLink(folder.Combine("a/b/link"), "../target");

        await SucceedAsync("export", "linked/", "-o", folder.Combine("short/link"));

        (await File.ReadAllTextAsync(folder.Combine("a/target"))).Should().Be(Of("linked/"));
    }

    [Theory]
    [InlineData("folder", "a regular file")]
    [InlineData("link", "a regular file")]
    [InlineData("missing/file", "does not exist")]
    public async Task Export_ToWhatCannotBeAFile_IsRefused(string name, string cause)
    {
        using var folder = new TestFolder();
        Directory.CreateDirectory(folder.Combine("folder"));
        File.CreateSymbolicLink(folder.Combine("link"), "folder");

        var result = await RunAsync("", new StringWriter(), "export", "any/", "-o", folder.Combine(name));

        result.ExitCode.Should().NotBe(0);
        result.Errors.Should().Contain(cause).And.NotContain(".part");
    }

    private static IEnumerable<string> Numbered(int count, string value) =>
        Enumerable.Range(0, count).Select(number => $"{number:d3}={value}");

    private async Task ShouldNeedForceAsync(string file, string key, string doubt, params string[] prefixes)
    {
        var revision = (await _client.Kv.PutAsync(key, "1")).Revision.Value;
        string[] flags = ["--delete-missing", $"--above-revision={revision}", .. prefixes];

        var refused = await ImportAsync(file, flags);
        var dry = await ImportAsync(file, [.. flags, "--dry-run"]);

        (refused.ExitCode, dry.ExitCode).Should().Be((128, 0));
        refused.Errors.Should().ContainAll(doubt, "--force");
        dry.Errors.Should().Contain(doubt);
        (await RevisionAsync()).Should().Be(revision);
        (await ImportAsync(file, [.. flags, "--force"])).ExitCode.Should().Be(0);
        (await _client.Kv.GetAsync(key)).Should().BeNull();
    }

    private Task<RangeResponse> RangeAsync(string prefix)
    {
        var range = KeyRange.Prefix(prefix);
        return _client.Kv.RangeAsync(new RangeRequest { Key = range.Key, RangeEnd = range.End });
    }

    private async Task<long> RevisionAsync() => (await RangeAsync("none")).Header.Revision;

    private Task<ProcessResult> ImportAsync(string file, params string[] flags) =>
        RunAsync(file, new StringWriter(), ["import", .. flags]);

    private async Task<string> SucceedAsync(params string[] words)
    {
        var result = await RunAsync("", new StringWriter(), words);
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }

    private async Task<ProcessResult> RunAsync(string input, StringWriter output, params string[] words)
    {
        var run = new CtlRun { InputBytes = new MemoryStream(Encoding.Latin1.GetBytes(input)), OutputWriter = output };
        return new ProcessResult(await run.RunAtAsync(member.Endpoint, words), run.Output, run.Errors);
    }

    /// <summary>Runs an action just before the command's first output.</summary>
    private sealed class InterferingOutput(Func<Task> act) : StringWriter(CultureInfo.InvariantCulture)
    {
        public override void Write(string? value)
        {
            if (GetStringBuilder().Length == 0)
                act().GetAwaiter().GetResult();
            base.Write(value);
        }
    }
}
