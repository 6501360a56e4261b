using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// A command that the operating system cannot support fails with an explanation, before it calls a member or changes a
/// file.
/// </summary>
public sealed class SystemLimitsTests
{
    [Theory]
    [InlineData("archive restore file:///none --data-dir DIR", "archive restore")]
    [InlineData("archive restore file:///none --to-snapshot DIR", "archive restore")]
    [InlineData("defrag --data-dir DIR", "defrag --data-dir")]
    [InlineData("export --data-dir DIR", "export --data-dir")]
    [InlineData("hashkv DIR", "hashkv")]
    [InlineData("member configure --config-dir DIR", "member configure")]
    [InlineData("member install --config-dir DIR file", "member install")]
    [InlineData("member recover --data-dir DIR", "member recover")]
    [InlineData("migrate --data-dir DIR --target-version 3.7", "migrate")]
    [InlineData("snapshot restore file --data-dir DIR", "snapshot restore")]
    [InlineData("snap rest file --replace --data-dir DIR", "snapshot restore")]
    [InlineData("takeover check --data-dir DIR", "takeover check --data-dir")]
    [InlineData("takeover finish --data-dir DIR", "takeover finish")]
    public async Task Command_ThatUsesAMembersFiles_NeedsLinux(string line, string named)
    {
        using var folder = new TestFolder();
        string[] words = [.. line.Split(' ').Select(word => word == "DIR" ? folder.Combine("data") : word)];
        foreach (var (system, name) in new[] { (HostSystem.Windows, "Windows"), (HostSystem.MacOS, "macOS") })
        {
            var run = new CtlRun { HostSystem = system };
            (await run.RunAsync(words)).Should().Be(4);
            run.Errors.Should()
                .Be($"Error: `{named}` does not work on {name}; run it on Linux, or in KvStore's container image\n");
        }

        Directory.EnumerateFileSystemEntries(folder.Path).Should().BeEmpty();
    }

    [Theory]
    [InlineData("lock door program", "starting a program")]
    [InlineData("watch key -- program", "starting a program")]
    [InlineData("watch -i", "starting a program")]
    [InlineData("get key --discovery-srv example.test", "`--discovery-srv`")]
    public async Task Windows_WhatOnlyUnixHas_IsRefusedAtOnce(string line, string named)
    {
        var run = new CtlRun { HostSystem = HostSystem.Windows, Input = new StringReader("watch key -- program\n") };
        var running = run.RunAsync(["--endpoints", "127.0.0.1:1", .. line.Split(' ')]);
        (await running.WaitAsync(TimeSpan.FromMinutes(1))).Should().Be(4);
        run.Errors.Should().StartWith($"Error: {named} does not work on Windows;");
    }

    [Fact]
    public async Task MacOS_DiscoveryInDns_IsTried()
    {
        var run = new CtlRun { HostSystem = HostSystem.MacOS };
        await Awaiting(() => run.RunAsync("get", "key", "--discovery-srv", "example.test"))
            .Should()
            .ThrowAsync<InvalidOperationException>()
            .WithMessage("nothing was to be looked up");
    }

    [Fact]
    public async Task Help_OfACommandThatNeedsLinux_IsShown()
    {
        var run = new CtlRun { HostSystem = HostSystem.Windows };
        (await run.RunAsync("snapshot", "restore", "--help")).Should().Be(0);
        run.Output.Should().Contain("--data-dir");
    }

    [Theory]
    [InlineData(typeof(DllNotFoundException))]
    [InlineData(typeof(EntryPointNotFoundException))]
    [InlineData(typeof(PlatformNotSupportedException))]
    public async Task Call_ThatTheSystemLacks_IsOneLine(Type failure)
    {
        using var input = new FailingReader((Exception)Activator.CreateInstance(failure, "no such call")!);
        var run = new CtlRun { HostSystem = HostSystem.MacOS, Input = input };
        (await run.RunAsync("--endpoints", "127.0.0.1:1", "txn")).Should().Be(4);
        run.Errors.Should().StartWith("Error: this command (no such call) does not work on macOS; run it on Linux");
    }

    private sealed class FailingReader(Exception failure) : TextReader
    {
        public override int Read() => throw failure;
    }
}
