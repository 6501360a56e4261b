using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

/// <summary>Starts the development server and kvctl as programs, on the system that runs the tests.</summary>
[Trait("Tier", "e2e")]
public sealed partial class StartedProgramsTests
{
    private static string Extension => OperatingSystem.IsWindows() ? ".exe" : "";

    /// <summary>
    /// The copy of kvctl beside the tests is complete only in a self-contained build. Other builds leave out the
    /// libraries that the tests get from ASP.NET.
    /// </summary>
    private static string CtlPath => (File.Exists(Beside("hostfxr.dll")) ? Beside("kvctl") : Checkout.Ctl) + Extension;

    [Fact]
    public async Task CtlAndClient_AtTheDevServer_SeeEachOthersKeys()
    {
        using var server = ChildProcess.Start(
            Beside("kvstore-dev" + Extension),
            ["--listen-client-urls", "http://127.0.0.1:0"]
        );
        await Until.TrueAsync(() => Ready().IsMatch(server.Errors) || server.HasExited, details: () => server.Errors);
        server.Errors.Should().MatchRegex(Ready());
        var endpoint = Ready().Match(server.Errors).Groups["endpoint"].Value;
        using var client = new KvClient(new KvClientOptions { Endpoints = [endpoint], CallTimeout = null });

        var kvctl = Kvctl.At(endpoint) with { Program = CtlPath };
        var withInput = kvctl with { Input = "two\r\nlines\n" };
        var put = await withInput.RunAsync("put", "größe");
        put.Should().Be(new ProcessResult(0, "OK\n", ""));
        (await client.Kv.GetAsync("größe"))!.Value.ToString().Should().Be("two\r\nlines\n");

        await client.Kv.PutAsync("greeting", "hello");
        var get = await kvctl.RunAsync("get", "greeting");
        get.Should().Be(new ProcessResult(0, "greeting\nhello\n", ""));
    }

    [Fact]
    public async Task Ctl_CommandThatNeedsLinux_KnowsItsSystem()
    {
        using var folder = new TestFolder();
        var kvctl = new Kvctl { Program = CtlPath };
        var restore = await kvctl.RunAsync(
            "snapshot",
            "restore",
            folder.Combine("missing"),
            "--data-dir",
            folder.Combine("data")
        );
        var expected =
            OperatingSystem.IsWindows() ? "does not work on Windows"
            : OperatingSystem.IsMacOS() ? "does not work on macOS"
            : "no such file or directory";
        restore.Errors.Should().Contain(expected);
    }

    private static string Beside(string file) => Path.Combine(AppContext.BaseDirectory, file);

    [GeneratedRegex(@"ready to serve client requests at (?<endpoint>\S+)")]
    private static partial Regex Ready();
}
