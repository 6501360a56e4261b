using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the trailers that end a call. Some clients, such as Erlang's eetcd, wait for both grpc-status and
/// grpc-message.
/// </summary>
public sealed class CallEndTests : IAsyncLifetime
{
    private ApiHost _host = null!;
    private PlainCaller _caller = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync();
        _caller = new PlainCaller(_host.Http.BaseAddress!.Port);
    }

    public async ValueTask DisposeAsync()
    {
        _caller.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task GoodAnswer_EndsWithAStatusAndAnEmptyMessage()
    {
        var unary = await _caller.CallAsync("KV/Range", new RangeRequest { Key = KvServiceTests.Put("a", "").Key });
        var stream = await _caller.CallAsync("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = 1 });
        (unary.Status, unary.Message, stream.Status, stream.Message).Should().Be(("0", "", "0", ""));
    }

    [Fact]
    public async Task RefusedCall_EndsWithAStatusAndItsText()
    {
        var refused = await _caller.CallAsync("KV/Range", new RangeRequest());
        (refused.Status, refused.Message).Should().Be(("3", "etcdserver: key is not provided"));
    }

    // The expected results are what etcd answers to the same header values.
    [Theory]
    [InlineData("AAEC", null)]
    [InlineData("AAE", null)]
    [InlineData("AAE=", null)]
    [InlineData("AB==", null)]
    [InlineData("", null)]
    [InlineData("!!!", 0)]
    [InlineData("A", 0)]
    [InlineData("_-8=", 0)]
    [InlineData("AA EC", 2)]
    [InlineData("AAEC,AAEC", 4)]
    public async Task BinaryHeader_WithInvalidBase64_EndsTheCall(string value, int? fault)
    {
        var answer = await _caller.CallAsync(
            "KV/Range",
            new RangeRequest { Key = KvServiceTests.Put("a", "").Key },
            ("x-bin", value)
        );
        var refusal = (
            400,
            "13",
            $"malformed binary metadata \"{value}\" in header \"x-bin\": illegal base64 data at input byte {fault}"
        );
        (answer.HttpStatus, answer.Status!, answer.Message!).Should().Be(fault is null ? (200, "0", "") : refusal);
    }
}
