using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Tests `kvctl get` on a range of many pages. A low `--max-recv-bytes` makes the pages small.</summary>
[Trait("Tier", "e2e")]
public sealed class PagedGetTests(OneMember member) : IClassFixture<OneMember>, IDisposable
{
    private const string SmallPages = "--max-recv-bytes=3000";

    private readonly KvClient _client = new(
        new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = TimeSpan.FromMinutes(1) }
    );

    private static SortSpace NoSpace => new() { RunBytes = 0, CreateFile = static () => throw new IOException("full") };

    public void Dispose() => _client.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("--keys-only")]
    [InlineData("--limit 70")]
    [InlineData("--limit 120")]
    [InlineData("--rev 2")]
    [InlineData("--rev -1 --consistency s")]
    [InlineData("--min-mod-rev 3 --limit 50")]
    [InlineData("--max-mod-rev 1")]
    [InlineData("--stream --limit 70")]
    public async Task Output_InEveryFormat_IsThatOfOneAnswer(string flags)
    {
        await FillAsync("first");
        await FillAsync("second");
        string[] words = ["get", "--prefix", "paged/", .. flags.Split(' ', StringSplitOptions.RemoveEmptyEntries)];
        using var call = new CtlRun().Parse(words);
        var whole = await _client.Kv.RangeAsync(GetCommand.Request(call.Arguments, call.Line));
        string[] sizes = words.Contains("--stream") ? [] : [SmallPages];

        foreach (var format in new[] { "simple", "fields", "json", "protobuf" })
        {
            var run = new CtlRun();
            (await run.RunAtAsync(member.Endpoint, [.. words, .. sizes, "-w", format])).Should().Be(0, run.Errors);
            using var expected = new StringWriter();
            if (format == "json")
                await expected.WriteAsync(GoJson.Of(whole) + "\n");
            else
                Printer.Create(format, hex: false, expected).Get(whole);
            run.Output.Should().Be(expected.ToString());
        }
    }

    [Fact]
    public async Task Keys_ThatChangeMeanwhile_ArePrintedAtOneRevision()
    {
        await FillAsync("before");
        var run = new CtlRun { OutputWriter = new FirstWrite(() => FillAsync("after")) };

        (await run.RunAtAsync(member.Endpoint, "get", "--prefix", "paged/", "--print-value-only", SmallPages))
            .Should()
            .Be(0);

        run.Output.Should().Be(string.Concat(Enumerable.Repeat("before\n", 120)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1 << 20)]
    public async Task Compaction_WhileTheOutputIsRead_CutsNothingShort(long memoryBytes)
    {
        // The other tests read old revisions, so this one compacts a member of its own.
        await using var own = new OneMember();
        await own.InitializeAsync();
        using var client = new KvClient(_client.Options with { Endpoints = [own.Endpoint] });
        await FillAsync(client, "before");
        using var output = new FirstWrite(async () =>
        {
            var deleted = await client.Kv.DeleteAsync(KeyRange.All);
            await client.Kv.CompactAsync(deleted.Revision);
        });
        var run = new CtlRun
        {
            OutputWriter = output,
            SortSpace = new() { RunBytes = memoryBytes },
        };

        var code = await run.RunAtAsync(own.Endpoint, "get", "--prefix", "paged/", "--print-value-only", SmallPages);

        code.Should().Be(0, run.Errors);
        run.Output.Should().Be(string.Concat(Enumerable.Repeat("before\n", 120)));
    }

    [Theory]
    [InlineData(1, "a1\n\na2\n\n")]
    [InlineData(int.MaxValue, "all\n\n")]
    public async Task Compaction_BetweenPages_BeginsTheReadAgain(int compactions, string expected)
    {
        RangeResponse Answer(RangeRequest request) =>
            request switch
            {
                { Limit: 0 } => Page("all", more: false),
                { Revision: 0 } => Page("a1", more: true),
                _ when compactions-- == 0 => Page("a2", more: false),
                _ => throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.Compacted.Text)),
            };
        await using var stub = await StubMember.StartAsync(
            (_, request, _) => Task.FromResult<IMessage>(Answer(RangeRequest.Parser.ParseFrom(request)))
        );
        var run = new CtlRun();

        (await run.RunAtAsync(stub.Endpoint, "get", "--prefix", "a")).Should().Be(0, run.Errors);

        run.Output.Should().Be(expected);
    }

    [Theory]
    [InlineData(2, 0, "keys exported: 2,")]
    [InlineData(3, 1, "export from a snapshot")]
    public async Task Compaction_DuringAnExport_BeginsItAgain_ButOnlyInPages(int compactions, int code, string text)
    {
        RangeResponse Answer(RangeRequest request) =>
            request switch
            {
                { Revision: 0 } => Page("a1", more: true),
                _ when compactions-- == 0 => Page("a2", more: false),
                _ => throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.Compacted.Text)),
            };
        await using var stub = await StubMember.StartAsync(
            (_, request, _) => Task.FromResult<IMessage>(Answer(RangeRequest.Parser.ParseFrom(request)))
        );
        var run = new CtlRun();

        (await run.RunAtAsync(stub.Endpoint, "export", "a")).Should().Be(code, run.Errors);

        run.Errors.Should().Contain(text);
    }

    /// <summary>
    /// The key-value pairs would fit into kvctl's 16 KiB buffer in their encoded form, but not as .NET objects. So
    /// kvctl must spill them to its temporary file.
    /// </summary>
    [Fact]
    public async Task Range_OfManySmallPairs_WaitsInTheFile()
    {
        await FillAsync("value");
        using var file = new MemoryStream();
        var space = new SortSpace { RunBytes = 16 << 10, CreateFile = () => file };
        var run = new CtlRun { SortSpace = space };

        await run.RunAtAsync(member.Endpoint, "get", "--prefix", "paged/", "--print-value-only", SmallPages);

        run.Output.Should().Be(string.Concat(Enumerable.Repeat("value\n", 120)));
        file.ToArray().Should().NotBeEmpty();
    }

    [Fact]
    public async Task Range_WithoutATemporaryFile_IsPrintedWhole()
    {
        await FillAsync("value");
        var run = new CtlRun { SortSpace = NoSpace };

        await run.RunAtAsync(member.Endpoint, "get", "--prefix", "paged/", "--print-value-only", SmallPages);

        run.Output.Should().Be(string.Concat(Enumerable.Repeat("value\n", 120)));
    }

    [Theory]
    [InlineData("compacted", "so the output is incomplete")]
    [InlineData("slow", "Error: context deadline exceeded")]
    public async Task LaterPage_ThatFails_FailsTheCommand_AndLeavesTheJsonOpen(string fault, string error)
    {
        var pages = 0;
        await using var stub = await StubMember.StartAsync(
            (_, _, ended) =>
                ++pages <= 2 ? Task.FromResult<IMessage>(Page("a", more: true))
                : fault == "slow" ? StubMember.HangAsync(ended)
                : throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.Compacted.Text))
        );
        var run = new CtlRun { SortSpace = NoSpace };
        var timeout = fault == "slow" ? "--command-timeout=2s" : "--command-timeout=1m";

        (await run.RunAsync("--endpoints", stub.Endpoint, timeout, "get", "--prefix", "a", "-w", "json"))
            .Should()
            .Be(1);

        run.Errors.Should().Contain(error);
        run.Output.Should().NotEndWith("\n");
    }

    [Fact]
    public async Task SerializablePage_AtAMemberThatIsBehind_IsReadLinearizably()
    {
        await using var stub = await StubMember.StartAsync(
            static (_, request, _) =>
                Task.FromResult<IMessage>(
                    RangeRequest.Parser.ParseFrom(request) switch
                    {
                        { Revision: 0 } => Page("a1", more: true),
                        { Serializable: false } => Page("a2", more: false),
                        _ => throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.FutureRevision.Text)),
                    }
                )
        );
        var run = new CtlRun();

        (await run.RunAtAsync(stub.Endpoint, "get", "--prefix", "a", "--consistency=s")).Should().Be(0);

        run.Output.Should().Be("a1\n\na2\n\n");
    }

    [Theory]
    [InlineData(0, new long[] { 10_000, 80_000, 100_000 })]
    [InlineData(1, new long[] { 10_000, 20_000, 40_000 })]
    [InlineData(3, new long[] { 10_000, 10_000, 10_000 })]
    public async Task Pages_ThatAreSlow_DoNotGrowBeyondTheTimeout(int secondsPerPage, long[] expectedLimits)
    {
        var time = new FakeTimeProvider();
        var limits = new List<long>();
        await using var stub = await StubMember.StartAsync(
            (_, request, _) =>
            {
                limits.Add(RangeRequest.Parser.ParseFrom(request).Limit);
                time.Advance(TimeSpan.FromSeconds(secondsPerPage));
                return Task.FromResult<IMessage>(Page("a", more: limits.Count < expectedLimits.Length));
            }
        );
        var run = new CtlRun { Time = time };

        (await run.RunAtAsync(stub.Endpoint, "get", "--prefix", "a")).Should().Be(0, run.Errors);

        limits.Should().Equal(expectedLimits);
    }

    /// <summary>
    /// The stub returns pages at once and forever, so only a timeout for the whole command can end it.
    /// </summary>
    [Fact]
    public async Task GivenTimeout_LimitsAllPagesTogether()
    {
        await using var stub = await StubMember.StartAsync(
            static (_, _, _) => Task.FromResult<IMessage>(Page("a", more: true))
        );
        var run = new CtlRun();

        var running = run.RunAtAsync(stub.Endpoint, "get", "--prefix", "a", "--command-timeout", "3s");

        (await running.WaitAsync(TimeSpan.FromMinutes(1))).Should().Be(1);
        run.Errors.Should().Contain("context deadline exceeded");
    }

    [Fact]
    public async Task Stream_AtAServerWithoutIt_PrintsNothing()
    {
        await using var stub = await StubMember.StartAsync(
            static (_, _, _) =>
                Task.FromResult<IMessage>(
                    new RangeResponse
                    {
                        Header = new ResponseHeader { Revision = 7 },
                        Count = 1,
                    }
                )
        );
        var run = new CtlRun();

        (await run.RunAtAsync(stub.Endpoint, "get", "--prefix", "a", "--stream", "-w", "json")).Should().Be(1);

        run.Output.Should().BeEmpty();
        run.Errors.Should().Contain("Unimplemented");
    }

    private static RangeResponse Page(string key, bool more) =>
        new()
        {
            Header = new ResponseHeader { Revision = 7 },
            Kvs = { new KeyValue { Key = ByteString.CopyFromUtf8(key) } },
            More = more,
        };

    private Task FillAsync(string value) => FillAsync(_client, value);

    private static async Task FillAsync(KvClient client, string value)
    {
        var puts = Enumerable
            .Range(0, 120)
            .Select(number => new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8($"paged/{number:d40}"),
                    Value = ByteString.CopyFromUtf8(value),
                },
            });
        await client.Kv.TxnAsync(new TxnRequest { Success = { puts } });
    }

    /// <summary>Runs an action before the first text is written.</summary>
    private sealed class FirstWrite(Func<Task> action) : StringWriter
    {
        private bool _hasRun;

        public override void Write(string? value)
        {
            if (!_hasRun)
                action().GetAwaiter().GetResult();
            _hasRun = true;
            base.Write(value);
        }
    }
}
