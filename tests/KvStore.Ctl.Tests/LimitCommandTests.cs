using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

[Trait("Tier", "e2e")]
public sealed class LimitCommandTests(OneMember member)
{
    [Fact]
    public async Task Limit_IsSetChangedListedAndRemoved()
    {
        await RunAsync("put", "/limited/a", "value");
        (await RunAsync("limit", "set", "/limited/", "--keys", "1", "--bytes", "512MB"))
            .Should()
            .Be("0 \"/limited/\": keys 1 of 1 (100%), bytes 15 B of 512 MB (0%), writes per second unlimited\n");
        (await RunAsync("put", "/limited/b", "value"))
            .Should()
            .StartWith("1 ")
            .And.Contain("key limit exceeded for prefix \"/limited/\": it would have 2 keys, the limit is 1;");
        await RunAsync("limit", "set", "/limited/", "--keys", "0", "--writes-per-second", "500");
        (await RunAsync("limit", "list"))
            .Should()
            .Contain("\"/limited/\": keys 1 (unlimited), bytes 15 B of 512 MB (0%), writes per second 500\n");
        (await RunAsync("limit", "list", "-w", "json"))
            .Should()
            .Contain(
                """{"limit":{"prefix":"L2xpbWl0ZWQv","bytes":512000000,"writes_per_second":500},"used_keys":1,"used_bytes":15}"""
            );
        (await RunAsync("limit", "list", "-w", "table"))
            .Should()
            .ContainAll("WRITES PER SECOND", "15 B of 512 MB (0%)");
        (await RunAsync("limit", "list", "-w", "fields")).Should().Contain("\"UsedBytes\" : 15\n");
        (await RunAsync("limit", "remove", "/limited/", "-w", "table"))
            .Should()
            .Be("0 Limit of \"/limited/\" removed\n");
        (await RunAsync("limit", "remove", "/limited/")).Should().Be("1 Error: kvstore: this prefix has no limit\n");
    }

    /// <summary>
    /// The first put uses up the rate of 2 bytes a second for more than an hour, so the second put is refused.
    /// </summary>
    [Fact]
    public async Task ByteRate_IsSetShownAndEnforced()
    {
        (await RunAsync("limit", "set", "/slow/", "--bytes-per-second", "2B"))
            .Should()
            .EndWith("writes per second unlimited, bytes per second 2 B\n");
        (await RunAsync("put", "/slow/a", new string('v', 10_000))).Should().Be("0 OK\n");
        (await RunAsync("put", "/slow/a", "v"))
            .Should()
            .Contain("byte rate limit exceeded for prefix \"/slow/\": the limit is 2 bytes per second");
        (await RunAsync("limit", "list", "-w", "json")).Should().Contain("\"bytes_per_second\":2}");
        (await RunAsync("limit", "list", "-w", "table")).Should().Contain("BYTES PER SECOND");
        (await RunAsync("limit", "list", "-w", "fields")).Should().Contain("\"BytesPerSecond\" : 2\n");
        (await RunAsync("limit", "set", "/slow/", "--keys=9", "--bytes-per-second=0"))
            .Should()
            .EndWith("writes per second unlimited\n");
        (await RunAsync("put", "/slow/a", "v")).Should().Be("0 OK\n");
        await RunAsync("limit", "remove", "/slow/");
    }

    [Theory]
    [InlineData("/bytes\u00ff/", @"/bytes\xff/")]
    [InlineData("/tab\t/", @"/tab\t/")]
    [InlineData(@"/back\slash/", @"/back\\slash/")]
    [InlineData("/quote\"/", "/quote\\\"/")]
    public async Task Prefix_AsTheListShowsIt_MeansThatLimit(string prefix, string shown)
    {
        await RunAsync("limit", "set", prefix, "--keys=1");
        (await RunAsync("limit", "list")).Should().Contain($"\"{shown}\": keys 0 of 1 ");

        (await RunAsync("limit", "set", shown, "--keys=2")).Should().StartWith($"0 \"{shown}\": keys 0 of 2 ");
        (await RunAsync("limit", "set", $"\"{shown}\"", "--keys=3")).Should().StartWith($"0 \"{shown}\": keys 0 of 3 ");
        (await RunAsync("limit", "remove", shown)).Should().Be($"0 Limit of \"{shown}\" removed\n");
        (await RunAsync("limit", "list")).Should().NotContain(prefix[..4]);
    }

    [Fact]
    public async Task Prefix_WithABackslash_IsLiteral_UnlessOnlyTheEscapedOneHasALimit()
    {
        const string Literal = @"/both\n";
        (await RunAsync("limit", "set", Literal, "--keys=1")).Should().StartWith("0 \"/both\\\\n\": ");
        await RunAsync("limit", "set", "/both\n", "--keys=2");

        (await RunAsync("limit", "remove", Literal)).Should().Be("0 Limit of \"/both\\\\n\" removed\n");
        (await RunAsync("limit", "remove", Literal)).Should().Be("0 Limit of \"/both\\n\" removed\n");
    }

    [Theory]
    [InlineData("needs one prefix", "set", "--keys=1")]
    [InlineData("needs --keys, --bytes, --writes-per-second or --bytes-per-second", "set", "a")]
    [InlineData("must have 1 to 256 bytes", "set", "", "--keys=1")]
    [InlineData("cannot be negative", "set", "a", "--keys=-1")]
    [InlineData("expected a size such as", "set", "a", "--bytes=much")]
    [InlineData("accepts no arguments", "list", "a")]
    public async Task BadInput_IsExplained(string expected, params string[] words) =>
        (await RunAsync(["limit", .. words])).Should().Contain(expected).And.NotStartWith("0");

    [Theory]
    [InlineData("4096", 4096L)]
    [InlineData("2 g", 2_000_000_000L)]
    [InlineData("1.5GiB", 1_610_612_736L)]
    [InlineData("3Ki", 3072L)]
    [InlineData("0.1b", 1L)]
    [InlineData("9223372036854775807", long.MaxValue)]
    [InlineData("9223372036854775808", null)]
    [InlineData("99999999TB", null)]
    [InlineData("-1", null)]
    [InlineData("1,5MB", null)]
    [InlineData("1.2.3", null)]
    [InlineData("MB", null)]
    [InlineData("", null)]
    public void Size_IsReadOrRefused(string text, long? expected) =>
        (ByteSizes.TryParse(text, out var bytes, out _) ? bytes : (long?)null).Should().Be(expected);

    private async Task<string> RunAsync(params string[] words)
    {
        var run = new CtlRun();
        var code = await run.RunAsync([
            "--endpoints",
            member.Endpoint,
            "--command-timeout=1m",
            "--dial-timeout=1m",
            .. words,
        ]);
        return $"{code} {run.Output}{run.Errors}";
    }
}
