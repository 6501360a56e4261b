using System.Globalization;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Tests kvctl with little memory, as in a small container.</summary>
/// <remarks>Sorting 100 MB in a small heap takes more CPU time than one of many parallel tests may get.</remarks>
[Trait("Tier", "e2e")]
[Trait("Machine", "quiet")]
public sealed class ScarceMemoryTests(OneMember member) : IClassFixture<OneMember>
{
    /// <summary>In a container of 128 MiB, .NET limits the heap to 96 MiB. The variable is hexadecimal.</summary>
    [Fact]
    public async Task Get_OfARangeLargerThanTheHeap_PrintsAllOfIt_OrSaysWhyNot()
    {
        const int Keys = 100_000;
        const int ValueBytes = 1000;
        await FillAsync("large/", Keys, static _ => new string('v', ValueBytes));
        const string Script = "set -o pipefail; DOTNET_GCHeapHardLimit=6000000 \"$0\" \"$@\" | wc -c";
        string[] get = ["-c", Script, Checkout.Ctl, .. CtlWords.At(member.Endpoint), "get", "--prefix", "large/"];

        foreach (var flags in new[] { "-w json", "-w protobuf", "--order DESCEND", "--stream --sort-by MODIFY" })
        {
            var result = await ChildProcess.RunAsync("bash", [.. get, .. flags.Split(' ')]);

            (result.ExitCode, result.Errors).Should().Be((0, ""), flags);
            long.Parse(result.Output, CultureInfo.InvariantCulture).Should().BeGreaterThan(Keys * ValueBytes);
        }

        // With a limit, the server sorts, and its single answer cannot fit.
        var refused = await ChildProcess.RunAsync("bash", [.. get, "--sort-by=MODIFY", $"--limit={Keys}"]);
        refused.Errors.Should().StartWith("Error: not enough memory for this input or answer; give kvctl more memory");
    }

    [Theory]
    [InlineData("--order DESCEND")]
    [InlineData("--sort-by CREATE --order DESCEND")]
    [InlineData("--sort-by MODIFY --order DESCEND --min-mod-rev 3")]
    [InlineData("--sort-by MODIFY --max-mod-rev 1")]
    [InlineData("--sort-by VERSION --keys-only")]
    [InlineData("--sort-by VALUE")]
    [InlineData("--sort-by VALUE --keys-only")]
    [InlineData("--sort-by VALUE --order DESCEND --limit 70")]
    [InlineData("--sort-by VALUE --stream")]
    public async Task SortedGet_PrintsWhatTheServerWouldSort(string flags)
    {
        await FillAsync("sorted/", keys: 300, static number => $"{number % 7}");
        await FillAsync("sorted/", keys: 100, static number => $"{number % 5}");
        string[] words = ["get", "--prefix", "sorted/", "-w", "json", .. flags.Split(' ')];
        var run = new CtlRun
        {
            SortSpace = new() { IsMemoryScarce = true, RunBytes = 10_000 },
        };
        using var call = run.Parse(words);
        using var client = NewClient();
        var whole = await client.Kv.RangeAsync(GetCommand.Request(call.Arguments, call.Line));

        (await run.RunAtAsync(member.Endpoint, words)).Should().Be(0, run.Errors);

        run.Output.Should().Be(GoJson.Of(whole) + "\n");
    }

    [Theory]
    [InlineData("get a -w json", "", false)]
    [InlineData("member list", "", false)]
    [InlineData("txn", "\nget a\n\n\n", false)]
    [InlineData("txn", "\nput a b\n\n\n", true)]
    [InlineData("put a b", "", true)]
    public async Task LackOfMemory_WarnsOfAChange_OnlyAfterAWrite(string command, string input, bool warns)
    {
        using var output = new OutputWithoutMemory();
        using var reader = new StringReader(input);
        var run = new CtlRun { OutputWriter = output, Input = reader };

        (await run.RunAtAsync(member.Endpoint, command.Split(' '))).Should().Be(1);

        run.Errors.Should().StartWith("Error: not enough memory");
        run.Errors.Contains("a change may have been made", StringComparison.Ordinal).Should().Be(warns);
    }

    private KvClient NewClient() =>
        new(new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = Timeouts.Usual });

    private async Task FillAsync(string prefix, int keys, Func<int, string> valueOf)
    {
        using var client = NewClient();
        var puts = Enumerable
            .Range(0, keys)
            .Select(number => new PutRequest
            {
                Key = GoText.ToBytes($"{prefix}{number:d7}"),
                Value = GoText.ToBytes(valueOf(number)),
            });
        foreach (var batch in puts.Select(static put => new RequestOp { RequestPut = put }).Chunk(128))
            await client.Kv.TxnAsync(new TxnRequest { Success = { batch } });
    }

    private sealed class OutputWithoutMemory : StringWriter
    {
        public override void Write(string? value) => throw new InsufficientMemoryException();
    }
}
