using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Commands that wait for one long call. A test runs all of them at once, because each takes longer than the default
/// timeout of five seconds.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LongCallTests
{
    private static readonly string[] _commands =
    [
        "endpoint hashkv",
        "defrag",
        "compaction --physical 7",
        "get --prefix a --sort-by MODIFY --limit 1",
    ];

    /// <summary>
    /// While it waits, kvctl probes the member with a MemberList call every second. The fake member answers the long
    /// call after seven probes, which is beyond the default timeout of five seconds.
    /// </summary>
    [Fact]
    public async Task Call_ThatOutlastsTheDefaultTimeout_SucceedsAndShowsProgress()
    {
        await Task.WhenAll(_commands.Select(RunAsync));

        static async Task RunAsync(string command)
        {
            var probes = 0;
            var done = new TaskCompletionSource<IMessage>(TaskCreationOptions.RunContinuationsAsynchronously);
            await using var member = await StubMember.StartAsync(
                (method, _, ended) =>
                {
                    if (method != "MemberList")
                        return done.Task.WaitAsync(ended);
                    // A CompactionResponse can answer all four commands, because each response has the header as its
                    // first field.
                    if (Interlocked.Increment(ref probes) == 1 + 7)
                        done.SetResult(new CompactionResponse { Header = new ResponseHeader() });
                    return Task.FromResult<IMessage>(new MemberListResponse());
                }
            );
            // The first call of a process is slow on a busy machine, so it is made with a long timeout.
            (await new CtlRun().RunAtAsync(member.Endpoint, "member", "list")).Should().Be(0);
            var run = new CtlRun { HasTerminal = true };

            (await run.RunAsync(["--endpoints", member.Endpoint, .. command.Split(' ')])).Should().Be(0, run.Errors);

            run.Errors.Should().MatchRegex(@": \d+ s");
        }
    }

    [Fact]
    public async Task Call_AtAMemberThatFreezesOrIsDownOrWithAGivenTimeout_Ends()
    {
        await Task.WhenAll(
            _commands.SelectMany(static command =>
                new[]
                {
                    FreezesAsync(command),
                    IsBehindAProxyAsync(command),
                    IsDownAsync(command),
                    IsLimitedAsync(command),
                }
            )
        );

        static async Task FreezesAsync(string command)
        {
            var calls = 0;
            await using var member = await StubMember.StartAsync(
                (method, _, ended) =>
                    Interlocked.Increment(ref calls) == 1 && method == "MemberList"
                        ? Task.FromResult<IMessage>(new MemberListResponse())
                        : StubMember.HangAsync(ended)
            );
            await TimesOutAsync(member.Endpoint, command);
        }

        // A gRPC proxy answers the member list by itself, with an entry that has no ID.
        static async Task IsBehindAProxyAsync(string command)
        {
            await using var proxy = await StubMember.StartAsync(
                static (method, _, ended) =>
                    method == "MemberList"
                        ? Task.FromResult<IMessage>(
                            new MemberListResponse { Members = { new Member { Name = "proxy" } } }
                        )
                        : StubMember.HangAsync(ended)
            );
            await TimesOutAsync(proxy.Endpoint, command);
        }

        static Task IsDownAsync(string command) => TimesOutAsync($"127.0.0.1:{FreePorts.Take(1)[0]}", command);

        static async Task IsLimitedAsync(string command)
        {
            await using var member = await StubMember.StartAsync(
                static (method, _, ended) =>
                    method == "MemberList"
                        ? Task.FromResult<IMessage>(new MemberListResponse())
                        : StubMember.HangAsync(ended)
            );
            await TimesOutAsync(member.Endpoint, command + " --command-timeout 1s");
        }

        static async Task TimesOutAsync(string endpoint, string command)
        {
            var run = new CtlRun();
            var code = await run.RunAsync(["--endpoints", endpoint, .. command.Split(' ')])
                .WaitAsync(TimeSpan.FromMinutes(1));
            code.Should().Be(1, command);
            run.Errors.Should().Contain("context deadline exceeded", command);
        }
    }
}
