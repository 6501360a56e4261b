using KvStore.Benchmarks;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>Runs `bench calls` on real servers, with the smallest store.</summary>
public sealed class CallsComparisonTests
{
    [Fact]
    public async Task EveryRow_GetsItsAnswers_FromKvStoreAndFromEtcd()
    {
        await using var output = new StringWriter();

        var exitCode = await Comparison("--rounds 1").RunAsync(output);

        var text = output.ToString();
        exitCode.Should().Be(0, text);
        text.Should().ContainAll(CallsComparison.AllRows.Select(static row => $"\n| {row.Name} | "));
        text.Should().NotContain(PairedFigures.None);
    }

    [Fact]
    public async Task WrongAnswer_FailsItsRowAndTheRun_AndTheNextRowIsMeasured()
    {
        var emptied = new CallRow("emptied", static async turn =>
        {
            var keys = turn.Stored.Listed;
            var all = new DeleteRangeRequest { Key = keys.Start(), RangeEnd = keys.End };
            await turn.CallAsync(turn.First, GrpcPaths.DeleteRange, all, DeleteRangeResponse.Parser);
            return await ReadRows.List.PrepareAsync(turn);
        });
        await using var output = new StringWriter();

        var exitCode = await Comparison("--alone --members 1 --no-tls").RunAsync([emptied, WriteRows.Put], output);

        exitCode.Should().Be(1);
        output.ToString().Should().MatchRegex(@"\n\| emptied \| failed \|\n\| put \| [\d,.]+ \|\n");
    }

    [Theory]
    [InlineData("--only nothing", "no row's name contains 'nothing'; there are:*put of 1 MB*")]
    [InlineData("--keys 99", "--keys needs a whole number from 100 to 1000000, not '99'")]
    [InlineData("--keys 201 --value-bytes 1000000", "--keys times --value-bytes may be at most 200,000,000")]
    [InlineData("--tls", "unknown argument --tls; known: *--no-tls*")]
    public Task WrongOption_IsRefused(string line, string message) =>
        Awaiting(() => Comparison(line).RunAsync(TextWriter.Null))
            .Should()
            .ThrowAsync<ArgumentException>()
            .WithMessage(message);

    private static CallsComparison Comparison(string line) =>
        new(CallsOptions.Parse(Checkout.Server, $"--keys 100 {line}".Split(' ')));
}
