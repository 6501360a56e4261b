using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>SIGTERM ends the process within ten seconds, whatever hangs.</summary>
[Trait("Tier", "e2e")]
public sealed class StopLimitTests
{
    private const string TooLate = "could not stop in time, so the process ends now";

    private static readonly TimeSpan _stated = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Extra time for the member's exit on a busy machine. The margin cannot hide a bug: if the server's shutdown
    /// timeout were broken, the process would never exit.
    /// </summary>
    private static readonly TimeSpan _slack = TimeSpan.FromSeconds(2);

    // The three cases share one test, so that they wait for the stop limit at the same time.
    [Fact]
    public Task Process_WhileAFileHangs_EndsAtTheLimit() =>
        Task.WhenAll(
            MemberWithHangingLogAsync(),
            StartingAsync(
                static (data, file) =>
                    ServerProcess.OneMember(Checkout.Server, data, "--peer-cert-file", file, "--peer-key-file", file)
            ),
            StartingAsync(static (_, file) => Proxy(file))
        );

    [Fact]
    public async Task Member_WhileItsConfigurationHangs_EndsAtOnce()
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var member = ServerProcess
            .OneMember(Checkout.Server, folder.Combine("data"), "--config-file", Hanging(disk, folder))
            .In(disk.Environment);
        member.Start();
        await disk.UntilHeldAsync();

        (await TerminateAsync(member)).Should().Be(128 + ChildProcess.SignalTerminate);
    }

    [Theory]
    [InlineData("stderr")]
    [InlineData("file")]
    public async Task Member_WhoseLogLinesHang_ServesAndStopsInOrder(string output)
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        var lines = folder.Combine("lines.log");
        // With a threshold of 1 ns, every call is logged as slow.
        using var member = ServerProcess
            .OneMember("sh", folder.Combine("data"), "--log-level", "debug", "--warning-unary-request-duration", "1ns")
            .With(output == "file" ? ["--log-outputs", lines] : [])
            .Behind("-c", """lines=$0; exec "$@" 2>>"$lines" """, lines, Checkout.Server)
            .In(disk.Environment);
        disk.Hang(DiskCall.Write, lines);
        member.Start();
        await disk.UntilHeldAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        await Until.TrueAsync(
            async () => await member.IsHealthyAsync(),
            TimeSpan.FromMinutes(1),
            interval: TimeSpan.FromMilliseconds(20)
        );
        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => channel.PutAsync("k", "v")));

        (await TerminateAsync(member)).Should().Be(0);
    }

    [Theory]
    [InlineData("deploy/systemd/kvstore.service", @"TimeoutStopSec=(\d+)")]
    [InlineData("deploy/compose/compose.yaml", @"stop_grace_period: (\d+)s")]
    [InlineData("deploy/kubernetes/statefulset.yaml", @"terminationGracePeriodSeconds: (\d+)")]
    public void Supervisor_WaitsLongerThanTheLimit(string file, string setting)
    {
        var seconds = Regex.Match(File.ReadAllText(Path.Combine(Checkout.Root, file)), setting).Groups[1].Value;
        TimeSpan.FromSeconds(int.Parse(seconds, CultureInfo.InvariantCulture)).Should().BeGreaterThan(_stated);
    }

    private static async Task MemberWithHangingLogAsync()
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data")).In(disk.Environment);
        member.Start();
        await member.UntilReadyAsync();
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        await channel.PutAsync("acknowledged", "v");
        disk.HangLog();
        _ = channel.PutAsync("unknown", "v");
        await disk.UntilHeldAsync();

        (await TerminateAsync(member)).Should().Be(1);

        member.Process.Errors.Should().Contain(TooLate);
        disk.Release();
        member.Start();
        await member.UntilReadyAsync();
        using var again = new GrpcChannel("http://" + member.Endpoint);
        (await again.GetAsync("acknowledged")).Count.Should().Be(1);
    }

    private static async Task StartingAsync(Func<string, string, ServerProcess> withCertificate)
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var process = withCertificate(folder.Combine("data"), Hanging(disk, folder)).In(disk.Environment);
        process.Start();
        await disk.UntilHeldAsync();

        (await TerminateAsync(process)).Should().Be(1);

        process.Process.Errors.Should().Contain(TooLate);
    }

    private static string Hanging(HangingDisk disk, TestFolder folder)
    {
        var file = folder.Combine("hanging");
        File.WriteAllText(file, "never read");
        disk.Hang(DiskCall.Read, file);
        return file;
    }

    private static ServerProcess Proxy(string certificate)
    {
        var ports = FreePorts.Take(2);
        return new ServerProcess(
            Checkout.Server,
            "proxy",
            ports[0],
            0,
            [
                "grpc-proxy",
                "start",
                "--listen-addr",
                $"127.0.0.1:{ports[0]}",
                "--endpoints",
                $"https://127.0.0.1:{ports[1]}",
                "--cacert",
                certificate,
            ]
        );
    }

    private static async Task<int> TerminateAsync(ServerProcess process)
    {
        process.Process.Signal(ChildProcess.SignalTerminate);
        await process.Process.WaitForExitAsync(_stated + _slack);
        return process.Process.ExitCode;
    }
}
