using System.Runtime.Versioning;
using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>
/// Runs a copy of build.sh on a pretended Ubuntu whose SDK is in a home folder. Small scripts stand in for the SDK, the
/// package managers and the built programs. DeveloperTests uses the real SDK.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class BuildScriptTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public BuildScriptTests()
    {
        var parts = Directory.GetFiles(Path.Combine(Checkout.Root, "eng"));
        foreach (var file in parts.Append(Path.Combine(Checkout.Root, "build.sh")))
            Write(Path.GetRelativePath(Checkout.Root, file), File.ReadAllText(file));
        Write("os-release", "ID=ubuntu\nID_LIKE=debian\n");
        Write("tests/KvStore.Ctl.Tests/Some.cs", "");
        Write("tests/KvStore.Faults.Tests/Tier.cs", "");
        Write("tests/machines/SomeTests.cs", "");
        Write("tests/console/logic.test.js", "");
        WriteScript("bin/dotnet", $"echo '11.0.100 [{Sdk}/sdk]'");
        WriteScript("home folder/dotnet", "printf '%s|' \"$@\"");
        WriteScript(".cache/programs/bin/KvStore.Server/release/kvstore", "echo \"$DOTNET_ROOT\"");
        WriteScript("tools/KvStore.TestRunner/bin/Release/net11.0/kvstore-tests", "echo \"$DOTNET_ROOT: $*\"");
        foreach (var installer in new[] { "sudo", "apt-get", "micromamba" })
            WriteScript($"bin/{installer}", $"touch '{_folder.Combine("installer-was-called")}'; exit 1");
    }

    private string Sdk => _folder.Combine("home folder");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Run_TellsTheServerAndKvctlWhereDotnetIs()
    {
        (await RunAsync("./build.sh run")).Output.Should().Be($"{Sdk}\n");
        (await RunAsync("./build.sh run")).Output.Should().Be($"{Sdk}\n", "a start without a build needs .NET, too");
        (await RunAsync(".cache/kvctl/kvctl get 'a b'")).Output.Should().EndWith("/kvctl.dll|get|a b|\n");
    }

    [Fact]
    public async Task Test_WithAName_RunsOnlyTheFirstTier() =>
        (await RunAsync("./build.sh test ctl")).Output.Should().Be($"{Sdk}: test tests KvStore.Ctl.Tests\n");

    [Fact]
    public async Task Test_OfAProjectWithoutAFirstTier_NamesTheRightCommand() =>
        ShouldRefuse(await RunAsync("./build.sh test faults"), "./build.sh test-e2e faults");

    [Theory]
    [InlineData("Darwin")]
    [InlineData("MINGW64_NT-10.0")]
    public async Task Test_OnAnotherSystem_SaysWhatToDoInOneLine(string system)
    {
        WriteScript("bin/uname", $"echo {system}");

        var result = await RunAsync("./build.sh test");

        ShouldRefuse(result, "development container");
        result.Errors.TrimEnd().Should().NotContain("\n");
    }

    [Theory]
    [InlineData("test-e2e")]
    [InlineData("test-e2e ctl")]
    [InlineData("test-console")]
    [InlineData("test-machines")]
    [InlineData("test-arm64")]
    [InlineData("package arm64")]
    [InlineData("soak")]
    [InlineData("lint")]
    [InlineData("bench disk")]
    [InlineData("kubernetes-table")]
    public async Task Command_ThatNeedsDebian_SaysSoBeforeItInstalls(string command) =>
        ShouldRefuse(await RunAsync($"./build.sh {command}"), "needs Debian's packages");

    [Fact]
    public async Task Help_FitsOneScreen_AndEachCommandHasItsOwn()
    {
        var script = await File.ReadAllTextAsync(_folder.Combine("build.sh"));
        var commands = Regex
            .Matches(script, @"(?m)^  ([a-z0-9-]+)\)")
            .Select(static match => match.Groups[1].Value)
            .ToList();
        commands.Should().Contain(["run", "version"]);

        var overview = (await RunAsync("./build.sh help")).Output;

        overview.Split('\n').Should().HaveCountLessThan(25).And.OnlyContain(static line => line.Length <= 80);
        overview.Should().ContainAll(commands);
        foreach (var command in commands)
            (await RunAsync($"./build.sh help {command}")).Output.Should().StartWith($"Usage: ./build.sh {command}");
        (await RunAsync("./build.sh bench kubernetes --help")).Output.Should().Contain("--least");
    }

    private void ShouldRefuse(ProcessResult result, string advice)
    {
        result.Errors.Should().Contain(advice);
        result.ExitCode.Should().Be(1);
        File.Exists(_folder.Combine("installer-was-called")).Should().BeFalse();
    }

    private Task<ProcessResult> RunAsync(string command)
    {
        var script = $"""
            cd '{_folder.Path}'
            export PATH=$PWD/bin:$PATH OS_RELEASE_FILE=os-release
            unset DOTNET_ROOT
            {command}
            """;
        return ChildProcess.RunAsync("bash", ["-c", script]);
    }

    private void WriteScript(string name, string commands) => Write(name, $"#!/bin/sh\n{commands}\n");

    private void Write(string name, string text)
    {
        var path = _folder.Combine(name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }
}
