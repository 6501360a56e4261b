using System.Runtime.Versioning;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// CVE-2020-15113: etcd kept the permissions of a data directory that already existed. A member also makes its
/// subdirectories private, so that its data stays protected if the data directory's permissions are widened later.
/// </summary>
[UnsupportedOSPlatform("windows")]
[Trait("Tier", "e2e")]
public sealed class PrivateDataTests
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Open = (UnixFileMode)0b111_111_111;

    [Fact]
    public async Task Directories_ThatWereOpenToAll_AreClosedByAStartAndByARestore()
    {
        using var folder = new TestFolder();
        var data = MakeOpen(folder, "data");
        var log = MakeOpen(folder, "log");
        var restored = MakeOpen(folder, "restored");
        var snapshot = folder.Combine("snapshot.db");
        var restoredLog = folder.Combine("restored-log");
        using var member = ServerProcess.OneMember(Checkout.Server, data, "--wal-dir", log, "--peer-auto-tls");
        member.Start();
        await member.UntilReadyAsync();

        await Kvctl.Plain.SucceedAsync(
            "--endpoints",
            member.Endpoint,
            "--dial-timeout=1m",
            "snapshot",
            "save",
            snapshot
        );
        await Kvctl.Plain.SucceedAsync(
            "snapshot",
            "restore",
            snapshot,
            "--data-dir",
            restored,
            "--wal-dir",
            restoredLog
        );
        await member.TerminateAsync();

        member.Process.Errors.Should().Contain("other users could access the data directory");
        var directories = new[] { data, log, restored, restoredLog }
            .SelectMany(static top => Directory.GetDirectories(top, "*", SearchOption.AllDirectories).Prepend(top))
            .ToList();
        directories.Should().Contain([Path.Combine(data, "member/snap/db-0"), Path.Combine(data, "fixtures/peer")]);
        directories.Where(static directory => File.GetUnixFileMode(directory) != Private).Should().BeEmpty();
        File.GetUnixFileMode(snapshot).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    private static string MakeOpen(TestFolder folder, string name)
    {
        var path = Directory.CreateDirectory(folder.Combine(name)).FullName;
        File.SetUnixFileMode(path, Open);
        return path;
    }
}
