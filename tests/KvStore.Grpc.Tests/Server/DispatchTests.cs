using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Tests;

/// <summary>Malformed calls are refused with exactly the codes and texts of Go's gRPC server.</summary>
public sealed class DispatchTests : IAsyncLifetime, IDisposable
{
    private readonly RawCall _raw = new();
    private GrpcHost _host = null!;

    public async ValueTask InitializeAsync() =>
        _host = await GrpcHost.StartAsync(TestMethods.AddAll, new GrpcMiddlewareOptions { ReceiveBytesMax = 1000 });

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    public void Dispose() => _raw.Dispose();

    [Fact]
    public void Table_SamePathTwice_IsRefused()
    {
        var table = new GrpcServiceTable();
        table.AddEcho();
        Invoking(table.AddEcho).Should().ThrowExactly<ArgumentException>();
    }

    [Fact]
    public async Task Unary_PlainMessage_EchoesWithStatusZero()
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([1, 2, 3]));
        answer.HttpStatus.Should().Be(200);
        answer.Body.Should().Equal(RawCall.Frame([1, 2, 3]));
        answer.Status.Should().Be("0");
        answer.Message.Should().Be("");
        answer.ContentType.Should().Be("application/grpc");
    }

    [Theory]
    [InlineData("/nothing.Here/Echo", "12", "unknown service nothing.Here")]
    [InlineData("/test.Test/Nothing", "12", "unknown method Nothing for service test.Test")]
    [InlineData("/test.Test/echo", "12", "unknown method echo for service test.Test")]
    [InlineData("/nothing", "12", "malformed method name: \"/nothing\"")]
    public async Task Path_Unknown_IsUnimplemented(string path, string status, string message)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, path, RawCall.Frame([]));
        (answer.HttpStatus, answer.Status, answer.Message).Should().Be((200, status, message));
        answer.Body.Should().BeEmpty();
    }

    [Theory]
    [InlineData("application/json")]
    [InlineData("application/grpc-web")]
    public async Task ContentType_Wrong_Is415(string contentType)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([]), contentType);
        (answer.HttpStatus, answer.Status, answer.Message)
            .Should()
            .Be((415, "3", $"invalid gRPC request content-type \"{contentType}\""));
    }

    [Theory]
    [InlineData("application/grpc+proto")]
    [InlineData("application/grpc;charset=x")]
    public async Task ContentType_WithSubtype_IsServed(string contentType)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([7]), contentType);
        answer.Status.Should().Be("0");
    }

    /// <summary>Kestrel gives a CONNECT request no path.</summary>
    [Fact]
    public async Task Request_WithoutAPath_IsPassedOn()
    {
        var http = new DefaultHttpContext();
        http.Features.Set<IHttpRequestFeature>(
            new HttpRequestFeature
            {
                Protocol = HttpProtocol.Http2,
                Method = HttpMethods.Connect,
                Path = null!,
            }
        );
        var passedOn = 0;
        await new GrpcMiddleware(new GrpcServiceTable(), new GrpcMiddlewareOptions()).InvokeAsync(http, _ =>
        {
            passedOn++;
            return Task.CompletedTask;
        });
        passedOn.Should().Be(1);
    }

    [Fact]
    public async Task HttpMethod_NotPost_Is405()
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([]), method: HttpMethod.Put);
        (answer.HttpStatus, answer.Status, answer.Message)
            .Should()
            .Be((405, "13", "Received a HEADERS frame with :method \"PUT\" which should be POST"));
    }

    [Theory]
    [InlineData("1", "malformed grpc-timeout: transport: timeout string is too short: \"1\"")]
    [InlineData("123456789S", "malformed grpc-timeout: transport: timeout string is too long: \"123456789S\"")]
    [InlineData("10x", "malformed grpc-timeout: transport: timeout unit is not recognized: \"10x\"")]
    public async Task Timeout_Malformed_Is400Internal(string timeout, string message)
    {
        var answer = await _raw.SendAsync(
            _host.Endpoint,
            "/test.Test/Echo",
            RawCall.Frame([]),
            headers: ("grpc-timeout", timeout)
        );
        (answer.HttpStatus, answer.Status, answer.Message).Should().Be((400, "13", message));
    }

    [Fact]
    public async Task Encoding_Unknown_IsUnimplementedWhateverTheFlag()
    {
        var answer = await _raw.SendAsync(
            _host.Endpoint,
            "/test.Test/Echo",
            RawCall.Frame([1]),
            headers: ("grpc-encoding", "deflate")
        );
        (answer.Status, answer.Message)
            .Should()
            .Be(("12", "grpc: Decompressor is not installed for grpc-encoding \"deflate\""));
    }

    [Fact]
    public async Task Flag_CompressedWithoutEncoding_IsInternal()
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([1], flag: 1));
        (answer.Status, answer.Message)
            .Should()
            .Be(("13", "grpc: compressed flag set with identity or empty encoding"));
    }

    [Fact]
    public async Task Flag_Unknown_IsInternal()
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([1], flag: 7));
        (answer.Status, answer.Message).Should().Be(("13", "grpc: received unexpected payload format 7"));
    }

    [Theory]
    [InlineData(1000, "0", "")]
    [InlineData(1001, "8", "grpc: received message larger than max (1001 vs. 1000)")]
    public async Task Message_AtTheLimit_IsServedAndAboveRefused(int length, string status, string message)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame(new byte[length]));
        (answer.Status, answer.Message).Should().Be((status, message));
    }

    [Fact]
    public async Task Message_AnnouncedHuge_IsRefusedByItsPrefixAlone()
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/Echo", RawCall.Frame([1], length: int.MaxValue));
        (answer.Status, answer.Message)
            .Should()
            .Be(("8", "grpc: received message larger than max (2147483647 vs. 1000)"));
    }

    [Theory]
    [InlineData("Echo", "2")]
    [InlineData("Repeat", "13")]
    public async Task Body_Truncated_IsRefused(string method, string status)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/" + method, RawCall.Frame([1, 2], length: 3));
        (answer.Status, answer.Message).Should().Be((status, "unexpected EOF"));
    }

    [Theory]
    [InlineData("Echo", "2", "EOF")]
    [InlineData("Repeat", "13", GrpcTexts.NoRequestMessage)]
    public async Task Body_Empty_IsRefused(string method, string status, string message)
    {
        var answer = await _raw.SendAsync(_host.Endpoint, "/test.Test/" + method, []);
        (answer.Status, answer.Message).Should().Be((status, message));
    }

    [Fact]
    public async Task OtherRequests_GoOnToTheRestOfThePipeline()
    {
        using var http = new HttpClient();
        (await (await http.GetAsync(_host.Endpoint + "/version")).Content.ReadAsStringAsync())
            .Should()
            .Be("plain HTTP/1.1");
        var answer = await _raw.SendAsync(_host.Endpoint, "/version", body: null, method: HttpMethod.Get);
        System.Text.Encoding.ASCII.GetString(answer.Body).Should().Be("plain HTTP/2");
    }
}
