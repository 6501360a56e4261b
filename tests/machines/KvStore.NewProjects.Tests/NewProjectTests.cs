using KvStore.Testing;

namespace KvStore.NewProjects.Tests;

/// <summary>
/// Builds the programs of docs/develop/client.md in new projects. Each test has its own member, which it may kill. The
/// tests need `./build.sh pack`, but no container.
/// </summary>
public sealed class NewProjectTests : PageScenarios, IClassFixture<UserFolder>, IAsyncLifetime
{
    private readonly UserFolder _projects;
    private readonly OneMember _member;

    public NewProjectTests(UserFolder projects)
        : this(projects, new OneMember()) { }

    private NewProjectTests(UserFolder projects, OneMember member)
        : base(member.Server, mayKill: true) => (_projects, _member) = (projects, member);

    [Fact]
    public async Task Program10_PassesItsTests()
    {
        await _projects.SaveAsync(10);
        // Three tests must pass: two from the manual's sample, and one that `dotnet new xunit` generates.
        (await _projects.RunAsync("dotnet test test")).Should().MatchRegex(@"Failed: +0, Passed: +3,");
    }

    public ValueTask InitializeAsync() => _member.InitializeAsync();

    public ValueTask DisposeAsync()
    {
        Dispose();
        return _member.DisposeAsync();
    }

    protected override async Task<string[]> CommandAsync(int number) => [await _projects.BuildAsync(number)];
}
