using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// A member uploads its changes to a backup archive, and queues them on disk while the archive is unavailable. Tests
/// what happens to that queue when `kvctl member recover` or `kvctl snapshot restore` replaces the member's data.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class WaitingChangesTests : IAsyncDisposable
{
    private readonly ArchivingMember _member = new();

    private string Data => _member.Folder.Combine("data");

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Theory]
    [InlineData("recover")]
    [InlineData("recover without the queue's files")]
    [InlineData("restore")]
    public async Task ReplacedData_KeepsTheWaitingChanges_AndTheMemberUploadsThem(string procedure)
    {
        await _member.InitializeAsync();
        var snapshot = _member.Folder.Combine("snapshot");
        await _member.SucceedAsync("snapshot", "save", snapshot);
        var (history, paidAt) = await WriteInOutageAsync();
        if (procedure == "recover without the queue's files")
        {
            // Deletes the files in which changes wait for their upload to the archive. The member is killed before it
            // flushes its store, so the changes can still be recovered from its write-ahead log.
            await _member.Server.KillAsync();
            DeleteQueuedChanges(Data);
        }
        else
        {
            await _member.Server.TerminateAsync();
        }

        EndOutage();
        await _member.SucceedAsync(
            procedure == "restore"
                ?
                [
                    .. new[] { "snapshot", "restore", snapshot, "--replace", "--bump-revision", "1000" },
                    "--mark-compacted",
                    .. ArchivingMember.RestoreFlags(_member.Server),
                ]
                : ["member", "recover", "--data-dir", Data]
        );
        _member.Server.Start();
        await _member.Server.UntilReadyAsync();
        await Until.TrueAsync("the inherited queues are uploaded", () =>
            Task.FromResult(Directory.GetDirectories(Data + "/member", "archive-inherited-*") is [])
        );

        (await _member.SucceedAsync("archive", "get", _member.Url, "order", "--history", history, "--at", paidAt))
            .Should()
            .Be("order\npaid\n");
        (await _member.SucceedAsync("archive", "list", _member.Url)).Should().NotContain("gap");
    }

    [Fact]
    public async Task RestoreOfTheLastState_WarnsOfWaitingChanges_AndItsAdviceKeepsThem()
    {
        const string Warning = "the member's old data";
        await _member.InitializeAsync();
        await _member.SucceedAsync("put", "order", "drafted");
        await _member.SucceedAsync("put", "order", "placed");
        await Until.TrueAsync("the order is archived", async () =>
            (await _member.CtlAsync("archive", "get", _member.Url, "order")).Output == "order\nplaced\n"
        );
        await _member.Server.TerminateAsync();
        (await RestoreAsync("--dry-run")).Should().NotContain(Warning);
        _member.Server.Start();
        await _member.Server.UntilReadyAsync();
        await WriteInOutageAsync();
        await _member.Server.TerminateAsync();
        EndOutage();

        (await RestoreAsync("--dry-run", "--to-revision", "2")).Should().NotContain(Warning);
        (await RestoreAsync("--dry-run")).Should().Contain(Warning);
        (await RestoreAsync("--to-time", "now"))
            .Should()
            .Contain($"ends at revision 3, but {Warning} has writes up to revision 5");

        Directory.Delete(Data + "/member", recursive: true);
        Directory.Move(Directory.GetDirectories(Data, "before-*").Single() + "/member", Data + "/member");
        await _member.SucceedAsync("member", "recover", "--data-dir", Data);
        _member.Server.Start();
        await _member.Server.UntilReadyAsync();
        (await _member.SucceedAsync("get", "order")).Should().Be("order\nspoiled\n");

        async Task<string> RestoreAsync(params string[] flags)
        {
            var target = ArchivingMember.RestoreFlags(_member.Server);
            var result = await _member.CtlAsync(["archive", "restore", _member.Url, "--replace", .. target, .. flags]);
            result.ExitCode.Should().Be(0, result.ToString());
            return result.Errors;
        }
    }

    [Fact]
    public async Task RecoveryThatLacksTheWaitingChanges_LeavesAGapThatEveryCommandKnows()
    {
        await _member.InitializeAsync();
        var (history, paidAt) = await WriteInOutageAsync();
        await _member.Server.TerminateAsync();
        var recovery = await _member.CtlAsync("member", "recover", "--data-dir", Data);
        recovery.ExitCode.Should().Be(0, recovery.ToString());
        recovery.Errors.Should().Contain("start it before you restore from the archive");
        foreach (var inherited in Directory.GetDirectories(Data + "/member", "archive-inherited-*"))
            Directory.Delete(inherited, recursive: true);
        EndOutage();
        _member.Server.Start();
        await _member.Server.UntilReadyAsync();
        await Until.ArchivedAsync(_member.Client);

        const string Gap = "the changes after revision 1 are missing, up to revision 3";
        string[] old = [_member.Url, "--history", history];
        string[][] refused =
        [
            ["get", .. old, "order", "--at", paidAt],
            ["get", .. old, "order"],
            ["restore", .. old, "--to-time", paidAt, "--to-snapshot", _member.Folder.Combine("snapshot")],
            ["revert", .. old, "--prefix", "order", "--to-time", paidAt],
        ];
        foreach (var words in refused)
        {
            var result = await _member.CtlAsync(["archive", .. words]);
            result.ExitCode.Should().Be(1, result.ToString());
            result.Errors.Should().Contain(Gap);
        }

        (await _member.SucceedAsync(["archive", "list", .. old])).Should().Contain($"gap: {Gap}");
        var listed = JsonNode.Parse(await _member.SucceedAsync(["archive", "list", .. old, "-w", "json"]));
        ((bool)listed![0]!["spans"]![0]!["gap_follows"]!).Should().BeTrue();
        (await _member.SucceedAsync(["archive", "verify", .. old])).Should().Contain("gaps: 1");
        (await _member.CtlAsync(["archive", "log", .. old])).Errors.Should().Contain(Gap);
    }

    [Fact]
    public async Task MemberThatCannotReachTheStore_HandsItsChangesToTheMemberThatLacksThem()
    {
        // Each member reaches the archive through its own symbolic link, which the test can remove.
        var archive = Directory.CreateDirectory(_member.Folder.Combine("archive")).FullName;
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 2, Flags = FlagsOf });
        var members = cluster.Members;
        var client = _member.Connect(members[0]);
        await Until.TrueAsync("a base", async () =>
            (await _member.CtlAsync("archive", "get", _member.Url, "order")).ExitCode == 0
        );
        foreach (var way in new[] { Way("m1"), Way("m2") })
        {
            File.Delete(way);
            await File.WriteAllTextAsync(way, "", TestContext.Current.CancellationToken);
        }

        await _member.SucceedAsync("put", "order", "paid", "--endpoints", members[0].Endpoint);
        await _member.SucceedAsync("put", "order", "sent", "--endpoints", members[0].Endpoint);
        await members[0].TerminateAsync();
        DeleteQueuedChanges(cluster.Folder("m1"));
        File.Delete(Way("m1"));
        Directory.CreateSymbolicLink(Way("m1"), archive);
        members[0].Start();
        await members[0].UntilReadyAsync();
        await Until.ArchivedAsync(client);

        (await _member.SucceedAsync("archive", "get", _member.Url, "order", "--rev", "2")).Should().Be("order\npaid\n");

        string Way(string name) => _member.Folder.Combine("way-" + name);

        string[] FlagsOf(string name) =>
            ["--archive-url", "file://" + Directory.CreateSymbolicLink(Way(name), archive).FullName];
    }

    private static void DeleteQueuedChanges(string data) =>
        Array.ForEach(Directory.GetFiles(data + "/member/archive-queue", "0*"), File.Delete);

    /// <summary>
    /// Makes the archive unavailable and puts a key twice. Returns the ID under which the cluster is archived (its
    /// history ID), and a time between the puts.
    /// </summary>
    private async Task<(string History, string PaidAt)> WriteInOutageAsync()
    {
        var history = (await Until.ArchivedAsync(_member.Client)).History;
        // Makes the archive unavailable by swapping its folder for a file.
        Directory.Move(_member.Folder.Combine("archive"), _member.Folder.Combine("away"));
        await File.WriteAllTextAsync(_member.Folder.Combine("archive"), "");
        await _member.SucceedAsync("put", "order", "paid");
        var paidAt = ArchiveTimes.Text(DateTime.UtcNow);
        await _member.SucceedAsync("put", "order", "spoiled");
        return (history, paidAt);
    }

    private void EndOutage()
    {
        File.Delete(_member.Folder.Combine("archive"));
        Directory.Move(_member.Folder.Combine("away"), _member.Folder.Combine("archive"));
    }
}
