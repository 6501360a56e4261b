using KvStore.Testing;

namespace KvStore.NewProjects.Tests;

/// <summary>
/// A folder outside the checkout, in which the commands of docs/develop/client.md create a console, a web, a worker and
/// a test project.
/// </summary>
public sealed class UserFolder : IAsyncLifetime
{
    private const string Package = "KvStore.TestServer.";

    private static readonly string _packages = Path.Combine(Checkout.Root, ".cache/packages");

    private readonly TestFolder _folder = new();

    // Skip the first block of client.md, which builds the packages, because build.sh has already built them.
    public async ValueTask InitializeAsync() => await RunAsync(string.Concat(ClientPage.Commands.Skip(1)));

    public ValueTask DisposeAsync()
    {
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }

    public Task SaveAsync(int number)
    {
        var (project, code) = ClientPage.Programs[number - 1];
        return File.WriteAllTextAsync(_folder.Combine($"{project}/Program.cs"), code);
    }

    /// <summary>
    /// Builds a numbered sample program of docs/develop/client.md, unless it is built already, and returns the
    /// executable's path.
    /// </summary>
    public async Task<string> BuildAsync(int number)
    {
        var project = ClientPage.Programs[number - 1].Project;
        var program = _folder.Combine($"built/{number}/{project}");
        if (!File.Exists(program))
        {
            await SaveAsync(number);
            (await RunAsync($"dotnet build {project} --no-restore -o built/{number}"))
                .Should()
                .NotContain("warning CS");
        }

        return program;
    }

    public async Task<string> RunAsync(string script)
    {
        var environment = new Dictionary<string, string>
        {
            ["PACKAGES"] = _packages,
            ["VERSION"] = Path.GetFileNameWithoutExtension(Directory.GetFiles(_packages, Package + "*.nupkg").Single())[
                Package.Length..
            ],
            // Use an empty NuGet cache. The user's cache may have other packages of the same version, made from
            // uncommitted changes.
            ["NUGET_PACKAGES"] = _folder.Combine("cache"),
            ["MSBUILDDISABLENODEREUSE"] = "1",
            ["DOTNET_CLI_UI_LANGUAGE"] = "en",
            ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
        };
        using var shell = ChildProcess.Start("bash", ["-euc", script], environment, _folder.Path);
        await shell.WaitForExitAsync(TimeSpan.FromMinutes(10));
        shell.ExitCode.Should().Be(0, "the commands should work:\n{0}{1}", shell.Output, shell.Errors);
        return shell.Output;
    }
}
