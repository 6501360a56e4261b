using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Ends a member that is the first process of a PID namespace, whose own signals the kernel drops.</summary>
[Trait("Tier", "e2e")]
public sealed class ContainerEndingTests : IDisposable
{
    private static readonly string[] _namespaces = ["--map-root-user", "--pid", "--mount-proc", "--kill-child"];

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Fault.BadAddress, 1_000_000, 11)]
    [InlineData(Fault.StackOverflow, 1_000_000, 11)]
    [InlineData(Fault.Abort, 1_000_000, 11)]
    [InlineData(Fault.Abort, 0, 6)]
    public async Task NativeFault_LeavesACoreDump_IfDumpsAreOn(Fault fault, int coreBytes, int signal)
    {
        Assert.SkipUnless(EndingTests.IsNative, "needs the native program");
        var pattern = await File.ReadAllTextAsync("/proc/sys/kernel/core_pattern");
        Assert.SkipWhen(pattern.AsSpan().ContainsAny("/|@"), "needs core dumps in the working directory");
        using var faults = await FaultInjector.CreateAsync();
        using var member = await StartAsync(faults.Environment, coreBytes);

        faults.Order(fault, "ticks");
        await member.Process.WaitForExitAsync(Timeouts.Usual);

        member.Process.Errors.Should().Contain("fatal signal");
        member.Process.ExitCode.Should().Be(128 + signal);
        Directory.GetFiles(_folder.Combine("run")).Should().HaveCount(coreBytes > 0 ? 1 : 0);
    }

    [Fact]
    public async Task LastStep_ThatHangsWhileNoThreadCanStart_IsEndedByTheAlarm()
    {
        using var faults = await FaultInjector.CreateAsync();
        using var disk = await HangingDisk.CreateAsync();
        var variables = faults.Environment.Concat(disk.Environment).GroupBy(static variable => variable.Key);
        using var member = await StartAsync(
            variables.ToDictionary(
                static same => same.Key,
                static same => string.Join(':', same.Select(each => each.Value))
            ),
            coreBytes: 0
        );
        var record = _folder.Combine("data/member/last-run");
        await Until.TrueAsync(() => File.Exists(record) && new FileInfo(record).Length > 0);
        disk.Hang(DiskCall.Write, "last-run");
        faults.RefuseThreads();

        // The runtime starts a thread for the signal, and throws if it cannot.
        var children = await File.ReadAllTextAsync($"/proc/{member.Process.Id}/task/{member.Process.Id}/children");
        ChildProcess.Signal(int.Parse(children, CultureInfo.InvariantCulture), ChildProcess.SignalTerminate);
        await member.Process.WaitForExitAsync(Timeouts.Usual);

        (disk.HeldThreads, member.Process.ExitCode).Should().Be((1, 14));
    }

    private async Task<ServerProcess> StartAsync(IReadOnlyDictionary<string, string> variables, int coreBytes)
    {
        string[] limit = ["prlimit", $"--core={coreBytes}:"];
        var probe = await ChildProcess.RunAsync("unshare", [.. _namespaces, .. limit, "true"]);
        Assert.SkipUnless(probe.ExitCode == 0, "needs a PID namespace, and the right to dump core");
        var run = Directory.CreateDirectory(_folder.Combine("run")).FullName;
        string[] environment = ["env", "-C", run, .. variables.Select(static each => $"{each.Key}={each.Value}")];
        // unshare passes the member's signal on to itself, and must not dump its own core.
        var member = ServerProcess
            .OneMember("prlimit", _folder.Combine("data"))
            .Behind(["--core=0:", "unshare", .. _namespaces, .. limit, .. environment, Checkout.Server]);
        try
        {
            member.Start();
            await member.UntilReadyAsync();
            return member;
        }
        catch
        {
            member.Dispose();
            throw;
        }
    }
}
