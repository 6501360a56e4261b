using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

public sealed class SnapshotSaveTests
{
    /// <summary>The command has no time limit, and backup scripts go on to the next member when it fails.</summary>
    [Fact]
    public async Task Member_ThatIsDown_FailsTheCommand()
    {
        using var folder = new TestFolder();
        using var notListening = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        notListening.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var run = new CtlRun();
        var saving = run.RunAsync("--endpoints", notListening.LocalEndPoint!.ToString()!, "--dial-timeout=1m", "snapshot", "save", folder.Combine("saved.db"));
        (await saving.WaitAsync(TimeSpan.FromMinutes(1))).Should().NotBe(0);
        run.Errors.Should().ContainEquivalentOf("connection refused");
        Directory.EnumerateFiles(folder.Path).Should().BeEmpty();
    }
}
