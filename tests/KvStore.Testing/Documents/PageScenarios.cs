using System.Text.RegularExpressions;

namespace KvStore.Testing;

/// <summary>
/// Runs the example programs 1 to 9 of docs/develop/client.md as processes. Each test first checks its program's normal
/// behaviour. If the test may kill the member, it then does so, and checks that the program handles the outage as
/// documented.
/// </summary>
public abstract partial class PageScenarios : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly List<ChildProcess> _started = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly ServerProcess _member;
    private readonly bool _mayKill;

    protected PageScenarios(ServerProcess member, bool mayKill) => (_member, _mayKill) = (member, mayKill);

    [Fact]
    public async Task Program1_ReadsAndWrites_AndWaitsForTheMember()
    {
        const string Output = "the sky is blue\ncolor/grass = green\ncolor/sky = blue\ndeleted 2\n";
        await UntilPrintedAsync(await StartAsync(1), Output);
        if (!await TryKillAsync())
            return;
        var late = await StartAsync(1);
        await late.WaitForExitAsync(2 * _timeout);
        late.Errors.Should().Contain($"context deadline exceeded ({_member.Endpoint}: connect: connection refused)");
        var waiting = await StartAsync(1);
        await RestartAsync();
        await UntilPrintedAsync(waiting, Output);
    }

    [Fact]
    public async Task Program2_StoresAnObject_ThatOutlivesTheMember()
    {
        await UntilPrintedAsync(await StartAsync(2), "stored");
        if (!await TryKillAsync())
            return;
        await RestartAsync();
        await UntilPrintedAsync(await StartAsync(2), "found Profile { Name = Ada, Born = 1815 }");
    }

    [Fact]
    public async Task Program3_NeverRepeatsATicket()
    {
        var first = await StartAsync(3);
        await UntilPrintedAsync(first, "ticket 1\nticket 2\n");
        if (!_mayKill)
            return;
        var second = await StartAsync(3);
        await UntilPrintedAsync(second, "ticket");
        await _member.KillAsync();
        await RestartAsync();
        foreach (var each in new[] { first, second })
            await UntilPrintedAsync(each, "ticket", times: Lines(each).Length + 5);
        Lines(first).Concat(Lines(second)).Should().OnlyHaveUniqueItems();
    }

    [Fact]
    public async Task Program4_ShowsTheCurrentUsers()
    {
        var program = await StartAsync(4);
        await UntilPrintedAsync(program, "users: []");
        await EtcdctlAsync("put", "user/1", "Ada");
        await UntilPrintedAsync(program, "users: [user/1]");
        if (!await TryKillAsync())
            return;
        program.Signal(ChildProcess.SignalStop);
        await RestartAsync();
        await EtcdctlAsync("put", "user/2", "Bob");
        program.Signal(ChildProcess.SignalContinue);
        await EtcdctlAsync("del", "user/1");
        await UntilPrintedAsync(program, "users: [user/2]");
    }

    [Fact]
    public async Task Program5_IsRegistered_WhileItAndTheMemberLive()
    {
        var program = await StartAsync(5);
        await UntilStoredAsync("service/");
        if (!await TryKillAsync())
            return;
        await UntilPrintedAsync(program, "lost: NotRenewed");
        await RestartAsync();
        await UntilPrintedAsync(program, "lost: NotRenewed\nregistered");
        program.Signal(ChildProcess.SignalKill);
        await Until.TrueAsync(async () => await EtcdctlAsync("get", "--prefix", "service/") == "");
    }

    [Fact]
    public async Task Program6_WorksOnlyWithTheLock()
    {
        var first = await StartAsync(6);
        await first.Input.WriteLineAsync();
        await UntilPrintedAsync(first, "finished");
        if (!_mayKill)
            return;
        var holder = await StartAsync(6);
        await UntilPrintedAsync(holder, "locked");
        await _member.KillAsync();
        await UntilPrintedAsync(holder, "lost the lock");
        await RestartAsync();
        await UntilPrintedAsync(await StartAsync(6), "locked");
    }

    [Fact]
    public async Task Program7_FollowsItsSettings_AndReportsAnOutage()
    {
        var site = await StartAsync(7);
        await Until.TrueAsync(async () =>
        {
            // Restart the example program if loading its configuration has timed out after 10 s, as it can on an
            // overloaded machine.
            if (site.HasExited && site.Errors.Contains("the configuration was not read", StringComparison.Ordinal))
                site = await StartAsync(7);
            return Listening().IsMatch(site.Output);
        });
        (await GetAsync(site, "/")).Should().Be("hello");
        await EtcdctlAsync("put", "shop/Greeting", "hi");
        await Until.TrueAsync(async () =>
            (await GetAsync(site, "/"), await GetAsync(site, "/health")) == ("hi", "Healthy")
        );
        if (!await TryKillAsync())
            return;
        var late = await StartAsync(7);
        (await GetAsync(site, "/health"), await GetAsync(site, "/")).Should().Be(("Unhealthy", "hi"));
        await UntilPrintedAsync(site, $"Cannot connect to {_member.Endpoint}: connect: connection refused");
        await late.WaitForExitAsync(_timeout);
        late.Errors.Should()
            .Contain("the configuration was not read")
            .And.Contain($"{_member.Endpoint}: connect: connection refused");
        await RestartAsync();
        await EtcdctlAsync("put", "shop/Greeting", "back");
        await Until.TrueAsync(async () =>
            (await GetAsync(site, "/"), await GetAsync(site, "/health")) == ("back", "Healthy")
        );
    }

    [Fact]
    public async Task Program8_SharesOffersAndTickets()
    {
        var site = await StartAsync(8);
        var offer = await GetAsync(site, "/offer/tea");
        var ticket = await GetAsync(site, "/ticket/ada");
        offer.Should().StartWith("tea: ");
        await UntilStoredAsync("cache/tea");
        await UntilStoredAsync("data-protection/");
        if (!await TryKillAsync())
            return;
        (await GetAsync(site, "/offer/tea"), await GetAsync(site, "/user/" + ticket)).Should().Be((offer, "ada"));
        await RestartAsync();
        var other = await StartAsync(8);
        (await GetAsync(other, "/offer/tea"), await GetAsync(other, "/user/" + ticket)).Should().Be((offer, "ada"));
    }

    [Fact]
    public async Task Program9_Leads_AndLeadsAgainAfterAnOutage()
    {
        var worker = await StartAsync(9);
        await UntilStoredAsync("reports/last");
        if (!await TryKillAsync())
            return;
        await Until.TrueAsync(() => LeadershipEnd().IsMatch(worker.Output));
        await RestartAsync();
        await UntilPrintedAsync(worker, "Became the leader", times: 2);
        await EtcdctlAsync("del", "reports/last");
        await UntilStoredAsync("reports/last");
    }

    public void Dispose()
    {
        _started.ForEach(static program => program.Dispose());
        _http.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>
    /// Returns the command line of the example program with this number: the executable and its first arguments.
    /// </summary>
    protected abstract Task<string[]> CommandAsync(int number);

    private async Task<ChildProcess> StartAsync(int number)
    {
        var command = await CommandAsync(number);
        string[] arguments =
            ClientPage.Programs[number - 1].Project == "console"
                ? [_member.Endpoint]
                : [$"--KvStore={_member.Endpoint}", "--urls=http://127.0.0.1:0"];
        // W^X protection of the JIT compiler's memory costs a tenth of a short program's run time.
        var environment = new Dictionary<string, string> { ["DOTNET_EnableWriteXorExecute"] = "0" };
        _started.Add(
            ChildProcess.Start(
                command[0],
                [.. command[1..], .. arguments],
                environment,
                Path.GetDirectoryName(command[0])
            )
        );
        return _started[^1];
    }

    private async Task<bool> TryKillAsync()
    {
        if (_mayKill)
            await _member.KillAsync();
        return _mayKill;
    }

    private Task RestartAsync()
    {
        _member.Start();
        return _member.UntilReadyAsync();
    }

    private async Task<string> EtcdctlAsync(params string[] words)
    {
        var result = await ChildProcess.RunAsync(
            Checkout.Etcdctl,
            ["--endpoints", _member.Endpoint, "--dial-timeout=50s", "--command-timeout=50s", .. words]
        );
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output;
    }

    private Task UntilStoredAsync(string prefix) =>
        Until.TrueAsync(
            async () => await EtcdctlAsync("get", "--prefix", "--keys-only", prefix) != "",
            interval: TimeSpan.FromMilliseconds(250)
        );

    private async Task<string> GetAsync(ChildProcess site, string path)
    {
        await UntilPrintedAsync(site, "Now listening on: ");
        using var response = await _http.GetAsync(new Uri(Listening().Match(site.Output).Groups[1].Value + path));
        return await response.Content.ReadAsStringAsync();
    }

    private static async Task UntilPrintedAsync(ChildProcess program, string text, int times = 1)
    {
        // After a timeout, the assertion shows what the program printed instead.
        await Task.WhenAny(Until.TrueAsync(() => program.Output.AsSpan().Count(text) >= times));
        program
            .Output.Should()
            .Contain(text, AtLeast.Times(times), "the program should work, and its errors are: {0}", program.Errors);
    }

    private static string[] Lines(ChildProcess program) =>
        program.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    [GeneratedRegex(@"Now listening on: (\S+)")]
    private static partial Regex Listening();

    [GeneratedRegex("No longer the leader|Left the election")]
    private static partial Regex LeadershipEnd();
}
