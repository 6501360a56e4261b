using System.Text.Json.Nodes;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

[Trait("Tier", "e2e")]
public sealed class ArchiveRestoreTests(ArchivingMember member) : IClassFixture<ArchivingMember>
{
    [Fact]
    public async Task Members_RestoredOneByOneWithThePrintedFlags_FormAClusterAboveAllRevisions_WhoseArchiveIsAnotherHistory()
    {
        await member.SucceedAsync("put", "cluster", "good");
        var time = ArchiveTimes.Text(DateTime.UtcNow);
        await member.SucceedAsync("put", "cluster", "bad");
        var old = await Until.ArchivedAsync(member.Client);
        var url = "file://" + member.CopyArchive("continued");
        using var cluster = await ProcessCluster.MakeAsync(new() { Flags = _ => ["--archive-url", url] });
        var members = cluster.Members;

        var flags = await member.SucceedAsync([
            "archive",
            "restore",
            url,
            "--to-time",
            time,
            .. ArchivingMember.RestoreFlags(members[0]),
        ]);
        flags.Should().MatchRegex($"^--history {old.History} --to-index [0-9]+ --bump-revision [0-9]+\n$");
        foreach (var other in members.Skip(1))
            (
                await member.SucceedAsync([
                    "archive",
                    "restore",
                    url,
                    .. flags.Trim().Split(' '),
                    .. ArchivingMember.RestoreFlags(other),
                ])
            )
                .Should()
                .Be(flags);
        await cluster.StartAllAsync();
        var clients = members.Select(member.Connect).ToList();

        var answer = await clients[2].Kv.RangeAsync(new RangeRequest { Key = Ctl.GoText.ToBytes("cluster") });
        answer.Kvs.Single().Value.ToStringUtf8().Should().Be("good");
        answer.Header.Revision.Should().BeGreaterThan(old.Revision + 1_000_000_000);
        await Awaiting(() =>
                clients[0].Kv.RangeAsync(new RangeRequest { Key = answer.Kvs[0].Key, Revision = old.Revision })
            )
            .Should()
            .ThrowAsync<Exception>()
            .WithMessage("*compacted*");

        var statuses = await Task.WhenAll(clients.Select(client => client.Maintenance.StatusAsync()));
        var next = await Until.ArchivedAsync(
            clients[Array.FindIndex(statuses, status => status.Leader == status.Header.MemberId)]
        );
        (await member.SucceedAsync("archive", "list", url))
            .Should()
            .Contain($"continues history {old.History} from revision {answer.Kvs[0].ModRevision}");
        (await member.SucceedAsync("archive", "get", url, "cluster", "--endpoints", members[0].Endpoint))
            .Should()
            .Be("cluster\ngood\n", "it takes the history of the cluster at the endpoints");
        (await member.CtlAsync("archive", "restore", url, "--data-dir", member.Folder.Combine("unchosen")))
            .Errors.Should()
            .Contain("has several histories")
            .And.Contain(next.History);
        (await member.SucceedAsync("archive", "get", url, "cluster", "--history", next.History))
            .Should()
            .Be("cluster\ngood\n");

        (
            await member.SucceedAsync(
                "archive",
                "revert",
                url,
                "--history",
                old.History,
                "--prefix",
                "cluster",
                "--to-revision",
                $"{old.Revision}",
                "--dry-run",
                "--endpoints",
                members[0].Endpoint
            )
        )
            .Should()
            .Be("change \"cluster\"\n", "the cluster continues that history");

        var exported = await member.CtlAsync("export", "--archive", url, "--endpoints", members[0].Endpoint);
        exported.ExitCode.Should().Be(0, "a restore relates the two histories");
        exported.Errors.Should().NotContain("warn");

        await clients[0].Kv.PutAsync("cluster", "mistake");
        string[] revert = ["archive", "revert", url, "--prefix", "cluster", "--endpoints", members[0].Endpoint];
        (await member.SucceedAsync([.. revert, "--to-revision", $"{answer.Header.Revision}"]))
            .Should()
            .Be("change \"cluster\"\n", "it takes the cluster's own history");
        (await member.CtlAsync([.. revert, "--to-time", time]))
            .Errors.Should()
            .Contain("is before the archive begins")
            .And.EndWith($"--history can choose {old.History}\n");
        (await member.CtlAsync([.. revert, "--to-time", time, "--other-cluster"]))
            .Errors.Should()
            .Contain("has several histories");

        // A second restore must choose a higher revision than the first restored cluster has served, whether the source
        // archive knows of that cluster (`url`) or not (`member.Url`).
        foreach (var source in new[] { url, member.Url })
        {
            var again = await member.SucceedAsync(
                "archive",
                "restore",
                source,
                "--history",
                old.History,
                "--to-time",
                time,
                "--data-dir",
                member.Folder.Combine($"again-{source == url}")
            );
            long.Parse(again.Split(' ')[^1], System.Globalization.CultureInfo.InvariantCulture)
                .Should()
                .BeGreaterThan(answer.Header.Revision, "clients have seen it");
        }
    }

    [Fact]
    public async Task ToSnapshot_WritesToAPipe()
    {
        await Until.ArchivedAsync(member.Client);
        var pipe = member.Folder.Combine("pipe");
        var copy = member.Folder.Combine("piped.db");
        await ChildProcess.RunAsync("mkfifo", [pipe]);
        using var reader = ChildProcess.Start("cp", [pipe, copy]);

        await member.SucceedAsync("archive", "restore", member.Url, "--to-snapshot", pipe);

        await reader.WaitForExitAsync(Timeouts.Longer);
        (await member.SucceedAsync("snapshot", "status", copy)).Should().NotBeEmpty();
    }

    [Fact]
    public async Task ToSnapshot_IsRestoredAndServedByEtcd()
    {
        await member.SucceedAsync("put", "snapshot", "value");
        var archived = await Until.ArchivedAsync(member.Client);
        var file = member.Folder.Combine("out.db");

        (await member.SucceedAsync("archive", "restore", member.Url, "--to-snapshot", file)).Should().BeEmpty();

        Directory.GetFileSystemEntries(member.Folder.Path, "out.db*").Should().Equal(file);
        var etcd = ServerProcess.OneMember(Checkout.Etcd, member.Folder.Combine("etcd"));
        var restored = await ChildProcess.RunAsync(
            Checkout.Etcdctl,
            ["snapshot", "restore", file, .. ArchivingMember.RestoreFlags(etcd)]
        );
        restored.ExitCode.Should().Be(0, restored.ToString());
        var answer = await (await member.StartAsync(etcd)).Client.Kv.RangeAsync(
            new RangeRequest { Key = Ctl.GoText.ToBytes("snapshot") }
        );
        answer.Kvs.Single().Value.ToStringUtf8().Should().Be("value");
        answer.Header.Revision.Should().BeGreaterThan(archived.Revision + 1_000_000_000);
    }

    [Theory]
    [InlineData("missing", "is missing")]
    [InlineData("cut", "is damaged: it is cut short")]
    [InlineData("changed", "is damaged: its SHA-256 hash does not match")]
    [InlineData("foreign", "does not belong here")]
    public async Task DamagedObject_IsNamed_AndLeavesNothing(string damage, string message)
    {
        for (var i = 0; i < 2; i++)
        {
            await member.SucceedAsync("put", "damage", damage);
            await Until.ArchivedAsync(member.Client);
        }

        var archive = member.CopyArchive(damage);
        var segments = Directory
            .GetFiles(Directory.GetDirectories(archive).Single() + "/changes")
            .Order(StringComparer.Ordinal)
            .ToArray();
        var content = await File.ReadAllBytesAsync(segments[^2]);
        File.Delete(segments[^2]);
        content[^40] ^= 1;
        if (damage != "missing")
            await File.WriteAllBytesAsync(
                segments[^2],
                damage == "cut" ? content[..^1]
                    : damage == "changed" ? content
                    : await File.ReadAllBytesAsync(segments[0])
            );
        var target = member.Folder.Combine("target-" + damage);

        foreach (
            var flags in new string[][]
            {
                ["--data-dir", target + "/new/data", "--wal-dir", target + "-wal"],
                ["--to-snapshot", target],
            }
        )
        {
            var result = await member.CtlAsync(["archive", "restore", "file://" + archive, .. flags]);
            (result.ExitCode, result.Output).Should().Be((1, ""));
            var lines = result.Errors.Split('\n');
            lines[0].Should().Contain("the running cluster writes to another archive");
            lines[1].Should().StartWith($"Error: {Path.GetRelativePath(archive, segments[^2])} {message}");
            Directory.GetFileSystemEntries(member.Folder.Path, $"target-{damage}*").Should().BeEmpty();
        }

        var verified = await member.CtlAsync("archive", "verify", "file://" + archive);
        verified.ExitCode.Should().Be(1);
        verified.Errors.Should().Contain(message);
    }

    [Theory]
    [InlineData(
        1,
        "2020-01-01T00:00:00.000000Z is before the archive begins; the archive has the moments from * to *",
        "--to-time",
        "2020-01-01T00:00:00Z"
    )]
    [InlineData(
        128,
        "invalid --to-time \"10:02\": it is ambiguous without a zone*; the archive has the moments from * to *",
        "--to-time",
        "10:02"
    )]
    [InlineData(128, "invalid --to-time \"\": write it like*", "--to-time", "")]
    [InlineData(
        1,
        "revision 99999 is after the archive's end; the archive has the moments from *",
        "--to-revision",
        "99999"
    )]
    [InlineData(1, "revision 0 is before the archive begins*", "--to-revision", "0")]
    [InlineData(1, "index 99999 is after the archive's end*", "--to-index", "99999")]
    [InlineData(
        128,
        "--to-time and --to-revision cannot be set at the same time*",
        "--to-time",
        "now",
        "--to-revision",
        "2"
    )]
    [InlineData(128, "--to-snapshot and --data-dir cannot be set at the same time*", "--to-snapshot", "file")]
    [InlineData(1, "* has no history \"abc\"; it has *", "--history", "abc")]
    [InlineData(
        128,
        "invalid --archive-key-file \"/dev/zero\": it is larger than *",
        "--archive-key-file",
        "/dev/zero"
    )]
    [InlineData(128, "an increased revision is always marked as compacted*", "--mark-compacted=false")]
    [InlineData(1, "the revision cannot be raised that far*", "--bump-revision", "9223372036854775807")]
    public async Task ImpossibleRequest_IsRefused_AndLeavesNothing(int code, string message, params string[] flags)
    {
        var result = await member.CtlAsync([
            "archive",
            "restore",
            member.Url,
            "--data-dir",
            member.Folder.Combine("refused"),
            .. flags,
        ]);

        result.ExitCode.Should().Be(code);
        result.Errors.Should().Match("Error: " + message);
        Path.Exists(member.Folder.Combine("refused")).Should().BeFalse();
    }

    [Fact]
    public async Task LaterTime_MeansTheLastState_WithAWarning_AndAFullDirectoryIsLeftAlone()
    {
        string[] words =
        [
            "archive",
            "restore",
            member.Url,
            "--data-dir",
            member.Folder.Combine("later"),
            "--to-time",
            "2999-01-01 00:00Z",
            "--bump-revision",
            "0",
        ];
        var result = await member.CtlAsync(words);

        result.ExitCode.Should().Be(0);
        result.Errors.Should().Contain("is after the archive's last change; using the last archived state");
        (await member.CtlAsync(words)).Errors.Should().Contain("not empty");
        Directory.Exists(member.Folder.Combine("later/member")).Should().BeTrue();
    }

    [Fact]
    public async Task Status_ShowsTheLag_InEveryFormatTheConsoleAndTheMetrics()
    {
        var archived = await Until.ArchivedAsync(member.Client);

        (await member.SucceedAsync("endpoint", "status")).Should().EndWith(", false, archive lag 0s (writer)\n");
        (await member.SucceedAsync("endpoint", "status", "-w", "table"))
            .Should()
            .Contain(" ARCHIVE ")
            .And.Contain("archive lag 0s (writer)");
        (await member.SucceedAsync("endpoint", "status", "-w", "fields"))
            .Should()
            .Contain("\"Archive\" : \"archive lag 0s (writer)\"");
        (
            (string?)
                JsonNode.Parse(await member.SucceedAsync("endpoint", "status", "-w", "json"))![0]!["Status"]![
                    "archive"
                ]!["history"]
        )
            .Should()
            .Be(archived.History);
        (
            await ChildProcess.RunAsync(
                Checkout.Etcdctl,
                [
                    "--endpoints",
                    member.Server.Endpoint,
                    "--command-timeout=60s",
                    "--dial-timeout=60s",
                    "endpoint",
                    "status",
                ]
            )
        )
            .ExitCode.Should()
            .Be(0);
        var status = await member.Client.Maintenance.StatusAsync();
        var page = new Ctl.ClusterSample(
            1,
            default,
            [new(new Protocol.Etcd.Member(), new Ctl.MemberVerdict([])) { Status = status }],
            [],
            Error: null
        ).State();
        page["members"]![0]!["status"]!["archive"]!
            .ToJsonString()
            .Should()
            .Be("""{"isWriter":true,"lagSeconds":0,"problem":"","gaps":0}""");
        using var http = new HttpClient();
        (await http.GetStringAsync(new Uri($"http://{member.Server.Endpoint}/metrics")))
            .Should()
            .Contain("\nkvstore_archive_lag_seconds 0\n")
            .And.Contain("\nkvstore_archive_is_writer 1\n")
            .And.Contain("\nkvstore_archive_gaps_total 0\n");
        using var body = new StringContent("{}");
        (
            await (
                await http.PostAsync(new Uri($"http://{member.Server.Endpoint}/v3/maintenance/status"), body)
            ).Content.ReadAsStringAsync()
        )
            .Should()
            .Contain(archived.History);
    }
}
