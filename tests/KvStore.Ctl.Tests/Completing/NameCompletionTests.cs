using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Completion of names that kvctl looks up. The clock stands still, so no look-up runs out of time.</summary>
[Trait("Tier", "e2e")]
public sealed class NameCompletionTests(OneMember member) : IClassFixture<OneMember>
{
    private const int NoFiles = 4;

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData("member remove")]
    [InlineData("member promote")]
    [InlineData("member replace")]
    [InlineData("member update --peer-urls x")]
    [InlineData("move-leader")]
    public async Task Member_IsOfferedByItsName(string line)
    {
        var list = new CtlRun();
        await list.RunAtAsync(member.Endpoint, "member", "list");
        var name = list.Output.Split(", ")[2];

        (await CompleteAsync($"{line} ")).Should().Be((NoFiles, $"{name}\n"));
    }

    [Fact]
    public async Task UsersAndRoles_AreOfferedInTheirPlaces_UnlessAShellWouldInterpretThem()
    {
        string[] users = ["ada", "alan", "bob", "a b", "a$(date)", "a*", "a\nb"];
        foreach (var user in users)
            (await new CtlRun().RunAtAsync(member.Endpoint, "user", "add", user, "--no-password")).Should().Be(0);
        (await new CtlRun().RunAtAsync(member.Endpoint, "role", "add", "admin")).Should().Be(0);

        (await CompleteAsync("user grant-role a")).Should().Be((NoFiles, "ada\nalan\n"));
        (await CompleteAsync("user grant-role ada a")).Should().Be((NoFiles, "admin\n"));
        (await CompleteAsync("role get ")).Should().Be((NoFiles, "admin\n"));
        (await CompleteAsync("user get ada ")).Should().Be((0, ""));
        (await CompleteAsync("user add ")).Should().Be((0, ""));
    }

    [Fact]
    public async Task NamesOfTheFolder_AreOffered()
    {
        using var folder = new TestFolder();
        var flag = $"--dir={folder.Combine("cluster")}";
        (await new CtlRun().RunAsync("cluster", "create", flag, "one=127.0.0.1")).Should().Be(0);

        (await CompleteAsync($"cluster remove {flag} ")).Should().Be((NoFiles, "one\n"));
        (await CompleteAsync($"cluster add {flag} --replace ")).Should().Be((NoFiles, "one\n"));
        (await CompleteAsync($"cluster add {flag} --replace=")).Should().Be((NoFiles, "--replace=one\n"));
        (await CompleteAsync($"cert renew {flag} one ")).Should().Be((NoFiles, "client\none\nroot\n"));
    }

    /// <summary>After a wrong flag, kvctl cannot know which cluster the rest of the line names.</summary>
    [Theory]
    [InlineData("--user=ada")]
    [InlineData("--endpoints=")]
    [InlineData("--cacert=missing")]
    [InlineData("--nonsense=1")]
    public async Task LookUp_ThatCannotBeMade_OffersNothing(string flag)
    {
        (await CompleteAsync("member remove --dial-timeout=1h ")).Output.Should().NotBeEmpty("this flag is right");
        (await CompleteAsync($"member remove {flag} ")).Should().Be((NoFiles, ""));
    }

    [Fact]
    public async Task Member_ThatDoesNotAnswer_IsGivenOneSecond()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var completing = CompleteAsync($"member remove --endpoints={silent.LocalEndpoint} ");
        using var connection = await silent.AcceptSocketAsync().WaitAsync(Timeouts.Usual);

        _time.Advance(TimeSpan.FromSeconds(1));

        (await completing.WaitAsync(Timeouts.Usual)).Should().Be((NoFiles, ""));
    }

    /// <summary>Completes the last word of the line, and checks that kvctl neither prompts nor complains.</summary>
    private async Task<(int Code, string Output)> CompleteAsync(string line)
    {
        var run = new CtlRun
        {
            Time = _time,
            Variables =
            {
                ["KVCTL_ENDPOINTS"] = member.Endpoint,
                ["KVCTL_COMMAND_TIMEOUT"] = "1h",
                ["KVCTL_DEBUG"] = "true",
            },
        };
        var prompts = new List<string>();
        var environment = run.Environment with
        {
            AskPassword = prompt =>
            {
                prompts.Add(prompt);
                return "";
            },
        };

        var code = await Ctl.Program.RunAsync(
            [Completer.Word, .. line.Split(' ')],
            environment,
            CancellationToken.None
        );

        prompts.Should().BeEmpty();
        run.Errors.Should().BeEmpty();
        return ((int)code, run.Output);
    }
}
