using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Tests that the `lock` and `elect` commands of etcdctl and kvctl work together, against KvStore and etcd. Each tool
/// waits while the other tool holds the lock or leadership. kvctl has etcdctl's output and exit codes.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LockToolTests(LockServers servers) : IClassFixture<LockServers>
{
    [Theory]
    [InlineData("etcdctl", "kvctl", "ours")]
    [InlineData("kvctl", "etcdctl", "ours")]
    [InlineData("kvctl", "kvctl", "ours")]
    [InlineData("etcdctl", "kvctl", "etcd")]
    [InlineData("kvctl", "etcdctl", "etcd")]
    public async Task Lock_HeldByOneTool_IsWaitedForByTheOther(string first, string second, string server)
    {
        var member = await servers.GetAsync(server);
        var door = servers.Name("door");
        using var holder = Start(first, member, "lock", door);
        (await LinesAsync(holder, 2)).Should().Equal($"{door}/<lease>", "");
        using var waiter = Start(second, member, "lock", door);
        await UntilKeysAsync(member, door + "/", 2);
        waiter.Output.Should().Be("");

        holder.Signal(ChildProcess.SignalTerminate);
        await holder.WaitForExitAsync(Timeouts.Shorter);
        (holder.ExitCode, ErrorsWithoutLog(holder)).Should().Be((0, ""));
        (await LinesAsync(waiter, 2)).Should().Equal($"{door}/<lease>", "");

        waiter.Signal(ChildProcess.SignalTerminate);
        await waiter.WaitForExitAsync(Timeouts.Shorter);
        (waiter.ExitCode, ErrorsWithoutLog(waiter)).Should().Be((0, ""));
        await UntilKeysAsync(member, door + "/", 0);
    }

    [Theory]
    [InlineData("etcdctl", "ours")]
    [InlineData("kvctl", "ours")]
    [InlineData("kvctl", "etcd")]
    public async Task Lock_InterruptedWhileWaiting_LeavesTheQueue(string tool, string server)
    {
        var member = await servers.GetAsync(server);
        var door = servers.Name("door");
        using var holder = Start("etcdctl", member, "lock", door);
        await LinesAsync(holder, 2);
        using var waiter = Start(tool, member, "lock", door);
        await UntilKeysAsync(member, door + "/", 2);
        waiter.Signal(ChildProcess.SignalTerminate);
        await waiter.WaitForExitAsync(Timeouts.Shorter);
        (waiter.ExitCode, waiter.Output, ErrorsWithoutLog(waiter)).Should().Be((1, "", "Error: context canceled\n"));
        await UntilKeysAsync(member, door + "/", 1);
    }

    [Theory]
    [InlineData("etcdctl", "ours")]
    [InlineData("kvctl", "ours")]
    [InlineData("kvctl", "etcd")]
    public async Task Lock_LeaseRevoked_EndsWithAnError(string tool, string server)
    {
        var member = await servers.GetAsync(server);
        var door = servers.Name("door");
        using var holder = Start(tool, member, "lock", door, "--ttl", "5");
        await LinesAsync(holder, 2);
        var lease = holder.Output.Split('\n')[0][(door.Length + 1)..];
        await RunAsync("etcdctl", member, "lease", "revoke", lease);
        await holder.WaitForExitAsync(Timeouts.Shorter);
        (holder.ExitCode, ErrorsWithoutLog(holder)).Should().Be((1, "Error: session expired\n"));
    }

    [Theory]
    [InlineData("etcdctl")]
    [InlineData("kvctl")]
    public async Task Lock_WithAProgram_GivesItTheKeyAndTakesItsExitCode(string tool)
    {
        // `lock` passes the lock's revision to the program that it runs. Use a fresh server, so that this revision is
        // predictable.
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        var result = await RunAsync(
            tool,
            member,
            "lock",
            "door",
            "--",
            "sh",
            "-c",
            "cat; echo key=$ETCD_LOCK_KEY rev=$ETCD_LOCK_REV; exit 7"
        );
        result.Output.Should().MatchRegex("^key=door/[0-9a-f]+ rev=2\n$");
        (result.ExitCode, result.Errors).Should().Be((7, "Error: exit status 7\n"));
        await UntilKeysAsync(member, "door/", 0);
    }

    [Theory]
    [InlineData("etcdctl", "kvctl", "ours")]
    [InlineData("kvctl", "etcdctl", "ours")]
    [InlineData("kvctl", "kvctl", "etcd")]
    public async Task Elect_OneAfterTheOther_AndObserved(string first, string second, string server)
    {
        var member = await servers.GetAsync(server);
        var post = servers.Name("post");
        using var oneObserver = Start("etcdctl", member, "elect", "-l", post);
        using var otherObserver = Start("kvctl", member, "elect", "--listen", post);
        using var leader = Start(first, member, "elect", post, "one");
        (await LinesAsync(leader, 2)).Should().Equal($"{post}/<lease>", "one");
        // Wait until both observers have seen the first leader. An observer that starts late sees only the current
        // leader.
        (await LinesAsync(oneObserver, 2)).Should().Equal($"{post}/<lease>", "one");
        (await LinesAsync(otherObserver, 2)).Should().Equal($"{post}/<lease>", "one");
        using var next = Start(second, member, "elect", post, "two");
        await UntilKeysAsync(member, post + "/", 2);
        leader.Signal(ChildProcess.SignalTerminate);
        await leader.WaitForExitAsync(Timeouts.Shorter);
        (leader.ExitCode, ErrorsWithoutLog(leader)).Should().Be((0, ""));
        (await LinesAsync(next, 2)).Should().Equal($"{post}/<lease>", "two");
        foreach (var observer in new[] { oneObserver, otherObserver })
        {
            (await LinesAsync(observer, 4)).Should().Equal($"{post}/<lease>", "one", $"{post}/<lease>", "two");
            observer.Signal(ChildProcess.SignalTerminate);
            await observer.WaitForExitAsync(Timeouts.Shorter);
            (observer.ExitCode, ErrorsWithoutLog(observer)).Should().Be((0, ""));
        }

        next.Signal(ChildProcess.SignalTerminate);
        await next.WaitForExitAsync(Timeouts.Shorter);
        next.ExitCode.Should().Be(0);
        await UntilKeysAsync(member, post + "/", 0);
    }

    private static string Program(string tool) => tool == "etcdctl" ? Checkout.Etcdctl : Checkout.Ctl;

    private static ChildProcess Start(string tool, ServerProcess member, params string[] arguments) =>
        ChildProcess.Start(Program(tool), [.. CtlWords.At(member.Endpoint), .. arguments]);

    private static Task<ProcessResult> RunAsync(string tool, ServerProcess member, params string[] arguments) =>
        ChildProcess.RunAsync(Program(tool), [.. CtlWords.At(member.Endpoint), .. arguments]);

    /// <summary>The standard error output, without the JSON lines of Go's client.</summary>
    private static string ErrorsWithoutLog(ChildProcess child) =>
        string.Concat(
            child.Errors.Split('\n').Where(line => line.Length > 0 && line[0] != '{').Select(line => line + "\n")
        );

    /// <summary>Waits for the given number of output lines, and returns them with lease IDs masked.</summary>
    private static async Task<string[]> LinesAsync(ChildProcess child, int count)
    {
        bool HasLines() => child.Output.Count(c => c == '\n') >= count;
        await Until.TrueAsync(
            () => HasLines() || child.HasExited,
            Timeouts.Shorter,
            interval: TimeSpan.FromMilliseconds(10)
        );
        HasLines().Should().BeTrue($"ended with {child.Output}{child.Errors}");

        return
        [
            .. child
                .Output.Split('\n')
                .Take(count)
                .Select(line =>
                    line.Contains('/', StringComparison.Ordinal)
                        ? line[..line.IndexOf('/', StringComparison.Ordinal)] + "/<lease>"
                        : line
                ),
        ];
    }

    private static async Task UntilKeysAsync(ServerProcess member, string prefix, int count)
    {
        using var limit = new CancellationTokenSource(Timeouts.Shorter);
        using var client = new KvClient(member.Endpoint);
        await Until.ResultAsync(
            async () => await client.Kv.GetRangeAsync(KeyRange.Prefix(prefix), cancellationToken: limit.Token),
            range => range.Entries.Count == count,
            interval: TimeSpan.FromMilliseconds(20),
            cancellationToken: limit.Token
        );
    }
}
