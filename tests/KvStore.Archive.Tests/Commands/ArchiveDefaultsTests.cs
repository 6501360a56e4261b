using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>What the archive's commands take from variables and from the running cluster.</summary>
[Trait("Tier", "e2e")]
public sealed class ArchiveDefaultsTests : IAsyncDisposable
{
    private static readonly string[] _revert = ["archive", "revert", "--prefix=key", "--at=now"];

    private readonly ArchivingMember _ctl = new();

    public ValueTask DisposeAsync() => _ctl.DisposeAsync();

    [Fact]
    public async Task Variables_GiveTheUrlAndTheKey_UnlessTheCommandLineDoes()
    {
        var encrypted = new ArchivedCluster(1, keys: ArchivedCluster.KeysOf('7'));
        encrypted.UntilArchived().Put("key", "secret");
        var clear = new ArchivedCluster(1).UntilArchived();
        clear.Put("key", "clear");
        var url = encrypted.UntilArchived().SaveTo(_ctl.Folder.Combine("encrypted"));
        var otherUrl = clear.UntilArchived().SaveTo(_ctl.Folder.Combine("clear"));
        var key = _ctl.Folder.Combine("archive.key");
        await File.WriteAllTextAsync(key, new string('7', 64));
        (await _ctl.CtlAsync("archive", "list")).Errors.Should().Contain("KVCTL_ARCHIVE_URL");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = url;
        _ctl.Variables["KVCTL_ARCHIVE_KEY_FILE"] = key;

        (await _ctl.SucceedAsync("archive", "get", "key")).Should().Be("key\nsecret\n");
        (await _ctl.SucceedAsync("archive", "get", url, "key")).Should().Be("key\nsecret\n");
        (await _ctl.SucceedAsync("export", "--archive", url)).Should().Contain("secret");
        (await _ctl.SucceedAsync("archive", "get", otherUrl, "key")).Should().Be("key\nclear\n");
        (await _ctl.CtlAsync("archive", "get", url)).ExitCode.Should().Be(128, "the key is missing");
        await _ctl.SucceedAsync("archive", "restore", "--to-snapshot", _ctl.Folder.Combine("restored.db"));

        _ctl.Variables["KVCTL_ARCHIVE_KEY_FILE"] = key + ".lost";
        (await _ctl.CtlAsync("archive", "verify")).Errors.Should().Contain("invalid KVCTL_ARCHIVE_KEY_FILE");
        await _ctl.SucceedAsync("archive", "verify", "--archive-key-file", key);
        await _ctl.SucceedAsync("archive", "list");

        _ctl.Variables["KVCTL_ARCHIVE_URL"] = otherUrl;
        var withoutKey = await _ctl.CtlAsync("archive", "get", "key", "--archive-key-file=");
        withoutKey.Output.Should().Be("key\nclear\n");
        withoutKey
            .Errors.Should()
            .Match($"using the archive {otherUrl} of KVCTL_ARCHIVE_URL\nusing history *, the only one*\n");
    }

    [Fact]
    public async Task Moment_HasTheSameFlagsInEachCommand_AndItsFormerOnes()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var (revision, time, _) = archive.Write(2)[3];
        var url = archive.UntilArchived().SaveTo(_ctl.Folder.Combine("archive"));
        var at = ArchiveTimes.Text(time);

        foreach (
            var moment in new[] { $"--at={at}", $"--to-time={at}", $"--rev={revision}", $"--to-revision={revision}" }
        )
        {
            var file = _ctl.Folder.Combine(moment.Split('=')[0] + ".db");
            var restored = await _ctl.CtlAsync("archive", "restore", url, moment, "--to-snapshot", file);
            restored.Errors.Should().Contain($"(revision {revision},", moment);
        }

        var both = await _ctl.CtlAsync(
            "archive",
            "restore",
            url,
            "--at=now",
            "--to-time=now",
            "--to-snapshot=/dev/null"
        );
        both.Errors.Should().Contain("--at and --to-time cannot be set at the same time");
    }

    [Fact]
    public async Task SeveralHistories_AreChosenByTheRunningCluster_ButNeverForARestore()
    {
        var (drill, drillHistory) = await StartWithAKeyAsync("drill");
        var (server, history) = await StartWithAKeyAsync("production");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = server.Endpoint;
        string[] toSnapshot = ["archive", "restore", "--to-snapshot", _ctl.Folder.Combine("restored.db")];

        var got = await _ctl.CtlAsync("archive", "get", "key");
        got.Output.Should().Be("key\nproduction\n");
        got.Errors.Should()
            .ContainAll($"using history {history} of the running cluster\n", $"unrelated to it: {drillHistory}");
        (await _ctl.SucceedAsync("archive", "get", "key", "--history", drillHistory)).Should().Be("key\ndrill\n");
        (await _ctl.CtlAsync("archive", "get", "key", "--at=1h ago"))
            .Errors.Should()
            .EndWith($"--history can choose {drillHistory}\n");
        (await _ctl.SucceedAsync("archive", "verify", _ctl.Url)).Should().ContainAll(history, drillHistory);
        (await _ctl.SucceedAsync("archive", "list"))
            .Should()
            .MatchRegex($"history {history}, .*, current\n")
            .And.Contain("current", Exactly.Once());
        var listed = JsonElement.Parse(await _ctl.SucceedAsync("archive", "list", "-w=json")).EnumerateArray();
        listed.Single(static each => each.GetProperty("current").GetBoolean()).ToString().Should().Contain(history);
        (await _ctl.CtlAsync(toSnapshot)).Errors.Should().Contain("has several histories");
        await _ctl.SucceedAsync([.. toSnapshot, "--history", history]);
        var data = _ctl.Folder.Combine("restored");
        (await _ctl.CtlAsync("archive", "restore", "--data-dir", data))
            .Errors.Should()
            .Contain("has several histories");
        Path.Exists(data).Should().BeFalse();

        var ofBoth = await _ctl.CtlAsync("archive", "get", "key", "--endpoints", $"{server.Endpoint},{drill.Endpoint}");
        ofBoth.Errors.Should().Contain("has several histories");

        await server.TerminateAsync();
        (await _ctl.CtlAsync("archive", "get", "key")).Errors.Should().Contain("has several histories");
        (await _ctl.SucceedAsync("archive", "list")).Should().Contain(history).And.NotContain("current");
        _ctl.Variables["KVCTL_CACERT"] = _ctl.Folder.Combine("lost.crt");
        (await _ctl.SucceedAsync("archive", "list")).Should().Contain(history);
    }

    [Fact]
    public async Task Revert_OfAClusterWithoutAnArchive_TakesNoUrlFromTheVariable()
    {
        var (archiving, _) = await StartWithAKeyAsync("production");
        var (plain, _) = await _ctl.StartAsync(_ctl.NewMember("plain"));
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = plain.Endpoint;
        await _ctl.SucceedAsync("put", "key", "own");
        string[] revert = ["archive", "revert", "--prefix=key", "--rev=2"];

        var refused = await _ctl.CtlAsync(revert);
        (await _ctl.SucceedAsync("get", "key")).Should().Be("key\nown\n");
        refused.ExitCode.Should().Be(1);
        refused.Errors.Should().Contain("KVCTL_ARCHIVE_URL may name that of another cluster");

        await _ctl.SucceedAsync([.. revert, "--endpoints", archiving.Endpoint]);
        await _ctl.SucceedAsync([.. revert, "--other-cluster", "--dry-run"]);
        await _ctl.SucceedAsync([.. revert, _ctl.Url]);
        (await _ctl.SucceedAsync("get", "key")).Should().Be("key\nproduction\n");
    }

    [Fact]
    public async Task UnrelatedHistory_StopsWhatMakesData_AndVerify_UntilOneIsChosen()
    {
        var (lost, lostHistory) = await StartWithAKeyAsync("precious");
        await lost.TerminateAsync();
        var (empty, history) = await StartWithAKeyAsync("empty");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = empty.Endpoint;
        string[] export = ["export", "--archive", _ctl.Url, "--output", _ctl.Folder.Combine("keys")];

        foreach (var command in new[] { export, ["archive", "verify"], _revert })
        {
            (await RefusedAsync(command))
                .Should()
                .Contain($"unrelated to it: {lostHistory}; choose one with --history");
            await _ctl.SucceedAsync([.. command, "--history", history]);
        }

        // Until the empty cluster has archived something, the lost history is the only one.
        var copy = _ctl.CopyArchive("copy");
        Directory.Delete(Path.Combine(copy, history), recursive: true);
        var explicitly = await _ctl.CtlAsync("export", "--archive", "file://" + copy);
        explicitly.Output.Should().Contain("precious");
        explicitly.Errors.Should().ContainAll($"unrelated to it: {lostHistory}", "writes to another archive");
    }

    [Theory]
    [InlineData("--bump-revision=0")]
    [InlineData("--bump-revision=1000", "--mark-compacted", "--replace")]
    public async Task ClusterRestoredFromItsBackup_NeedsNoHistory_EvenAfterAnEmptyStart(params string[] flags)
    {
        var backup = _ctl.Folder.Combine("backup.db");
        var (lost, _) = await StartWithAKeyAsync("precious");
        await _ctl.SucceedAsync("snapshot", "save", backup, "--endpoints", lost.Endpoint);
        await lost.TerminateAsync();
        var (empty, _) = await StartWithAKeyAsync("empty");
        await empty.TerminateAsync();
        var member = _ctl.NewMember("restored", "--archive-url", _ctl.Url);
        await _ctl.SucceedAsync(["snapshot", "restore", backup, .. ArchivingMember.RestoreFlags(member), .. flags]);
        var (restored, client) = await _ctl.StartAsync(member);
        var revision = await client.Kv.PutAsync("key", "wanted");
        await Until.ArchivedAsync(client);
        await client.Kv.DeleteAsync("key");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = restored.Endpoint;

        var verified = await _ctl.CtlAsync("archive", "verify");
        verified.ExitCode.Should().Be(0, verified.Errors);
        verified.Errors.Should().NotContain("unrelated");
        await _ctl.SucceedAsync("archive", "revert", "--prefix=key", $"--rev={revision.Revision}");
        (await _ctl.SucceedAsync("get", "key")).Should().Be("key\nwanted\n");
    }

    [Fact]
    public async Task MovedArchive_StopsWhatMakesData_AndVerify_UntilItsUrlIsGivenOrNoClusterAnswers()
    {
        var member = _ctl.NewMember("data");
        var (former, client) = await _ctl.StartAsync(member.With("--archive-url", _ctl.Url));
        await client.Kv.PutAsync("key", "former");
        var history = (await Until.ArchivedAsync(client)).History;
        await former.TerminateAsync();
        var presentUrl = "file://" + Directory.CreateDirectory(_ctl.Folder.Combine("present")).FullName;
        var (present, _) = await _ctl.StartAsync(member.With("--archive-url", presentUrl));
        await client.Kv.PutAsync("key", "present");
        await Until.ArchivedAsync(client);
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = present.Endpoint;
        var moved = $"writes to another archive, {presentUrl}";
        var snapshot = _ctl.Folder.Combine("restored.db");
        string[] restore = ["archive", "restore", "--to-snapshot", snapshot];

        foreach (var command in new[] { restore, [.. restore, "--history", history], ["archive", "verify"], _revert })
            (await RefusedAsync(command)).Should().Contain(moved);
        Path.Exists(snapshot).Should().BeFalse();
        foreach (var command in new string[][] { ["list"], ["log"], ["get", "key"], ["verify", _ctl.Url] })
        {
            var result = await _ctl.CtlAsync(["archive", .. command]);
            result.ExitCode.Should().Be(0, result.Errors);
            result.Errors.Should().Contain(moved);
            result.Output.Should().NotContain("current");
        }

        (await _ctl.CtlAsync("doctor", "--interval=100ms")).Output.Should().Contain("WARNING   ArchiveStopped");
        await _ctl.SucceedAsync([.. restore, _ctl.Url]);

        // A link and another spelling name the same archive.
        Directory.CreateSymbolicLink(_ctl.Folder.Combine("link"), _ctl.Folder.Combine("present"));
        foreach (var url in new[] { presentUrl + "//", "file://" + _ctl.Folder.Combine("link") })
        {
            _ctl.Variables["KVCTL_ARCHIVE_URL"] = url;
            (await _ctl.CtlAsync("archive", "verify"))
                .Errors.Should()
                .Be($"using the archive {url} of KVCTL_ARCHIVE_URL\n");
            (await _ctl.CtlAsync("doctor", "--interval=100ms")).Output.Should().NotContain("ArchiveStopped");
        }

        // The member does not tell its URL to a user other than root, as an earlier release tells it to nobody.
        await _ctl.SucceedAsync("user", "add", "root:secret");
        await _ctl.SucceedAsync("user", "add", "reader:secret");
        await _ctl.SucceedAsync("auth", "enable");
        _ctl.Variables["KVCTL_USER"] = "reader:secret";
        (await _ctl.SucceedAsync("archive", "list")).Should().Contain(", current");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        (await RefusedAsync("archive", "verify")).Should().Contain($"has archived changes that {_ctl.Url} lacks");

        await present.TerminateAsync();
        File.Delete(snapshot);
        var alone = await _ctl.CtlAsync(restore);
        alone.ExitCode.Should().Be(0, alone.Errors);
        alone.Errors.Should().Contain("no member answers");
    }

    [Fact]
    public async Task ClusterThatCannotBeAsked_StopsWhatMakesData_AndVerify_UntilTheLoginWorksOrTheUrlIsGiven()
    {
        var (server, _) = await StartWithAKeyAsync("production");
        _ctl.Variables["KVCTL_ARCHIVE_URL"] = _ctl.Url;
        _ctl.Variables["KVCTL_ENDPOINTS"] = server.Endpoint;
        await _ctl.SucceedAsync("user", "add", "root:secret");
        await _ctl.SucceedAsync("user", "add", "backup:secret");
        await _ctl.SucceedAsync("auth", "enable");
        var snapshot = _ctl.Folder.Combine("restored.db");
        string[] restore = ["archive", "restore", "--to-snapshot", snapshot];
        const string Refusal = "the cluster refuses the login";

        foreach (var command in new[] { restore, ["archive", "verify"], _revert })
        {
            (await RefusedAsync(command)).Should().Contain(Refusal).And.NotContain("no member answers");
            (await RefusedAsync([.. command, "--user=root:wrong"])).Should().Contain(Refusal);
        }

        var withTls = $"--endpoints=https://{server.Endpoint.Split("://")[^1]}";
        (await RefusedAsync([.. restore, withTls])).Should().Contain("the TLS settings do not fit the cluster");
        Path.Exists(snapshot).Should().BeFalse();
        var got = await _ctl.CtlAsync("archive", "get", "key");
        got.Output.Should().Be("key\nproduction\n");
        got.Errors.Should().Contain(Refusal);

        await _ctl.SucceedAsync("archive", "verify", "--user=backup:secret");
        await _ctl.SucceedAsync([.. restore, _ctl.Url]);
        File.Delete(snapshot);
        await server.TerminateAsync();
        await _ctl.SucceedAsync([.. restore, "--user=root:wrong"]);
    }

    private async Task<string> RefusedAsync(params string[] words)
    {
        var result = await _ctl.CtlAsync(words);
        result.ExitCode.Should().Be(1, result.ToString());
        return result.Errors;
    }

    /// <summary>Starts a cluster that archives `key` with its name as the value.</summary>
    private async Task<(ServerProcess Server, string History)> StartWithAKeyAsync(string name)
    {
        var (server, client) = await _ctl.StartAsync(_ctl.NewMember(name, "--archive-url", _ctl.Url));
        await client.Kv.PutAsync("key", name);
        return (server, (await Until.ArchivedAsync(client)).History);
    }
}
