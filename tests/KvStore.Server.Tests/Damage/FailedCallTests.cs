using System.Runtime.Versioning;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A call that fails at a start is no loss of data. <see cref="FailedCallSoakTests"/> tries every call.
/// </summary>
[Trait("Tier", "e2e")]
[SupportedOSPlatform("linux")]
public sealed class FailedCallTests
{
    [Theory]
    [InlineData("opendir", "./member/wal", DiskError.InputOutput)]
    [InlineData("seek", "./member/identity", DiskError.InputOutput)]
    [InlineData("opendir", "./member/snap/db-#", DiskError.NoMemory)]
    [InlineData("stat", "./member/snap/db-#/CURRENT", DiskError.NoMemory)]
    [InlineData("access", "./member/snap/db-#/CURRENT", DiskError.NoMemory)]
    [InlineData("read", "./member/snap/db-#/#.sst", DiskError.NoMemory)]
    public async Task Start_WhoseCallFailsOnce_CostsOneRestartAtMost(string function, string file, DiskError error)
    {
        using var cluster = await FailedCallCluster.StartAsync();

        var result = await cluster.RunAsync(new StartTrial(new(function, file, Ordinal: 1), error, IsAfterKill: false));

        result.WasReached.Should().BeTrue();
        result.Faults.Should().BeEmpty(cluster.Log);
    }

    [Theory]
    [InlineData("member")]
    [InlineData("member/wal")]
    [InlineData("member/snap")]
    [InlineData("member/snap/db-0")]
    public async Task Folder_ThatMayNotBeEntered_RefusesTheStart_AndCostsNoData(string name)
    {
        const UnixFileMode ReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        using var cluster = await ProcessCluster.StartAsync(new());
        var member = cluster.Members[0];
        await cluster.ChannelOf(member).PutAsync("key", "value");
        await member.TerminateAsync();
        var folder = Path.Combine(cluster.Folder(member.Name), name);
        File.SetUnixFileMode(folder, ReadWrite);
        string[] asOwner = Environment.IsPrivilegedProcess ? ["setpriv", "--bounding-set=-all"] : [];
        var restricted = cluster.Own(member.RunBy("env").Behind([.. asOwner, member.Program]));

        restricted.Start();

        await restricted.Process.WaitForExitAsync(Timeouts.Shorter);
        restricted.Process.ExitCode.Should().Be(1);
        restricted.Process.Errors.Should().Contain("denied").And.NotContain("missing").And.NotContain("damage");
        File.SetUnixFileMode(folder, ReadWrite | UnixFileMode.UserExecute);
        await cluster.StartMembersAsync(member);
        using var channel = cluster.Connect(member);
        (await channel.GetAsync("key")).Kvs.Should().ContainSingle();
    }
}
