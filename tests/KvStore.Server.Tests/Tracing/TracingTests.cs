using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>--enable-distributed-tracing: spans as a collector sees them.</summary>
[Trait("Tier", "e2e")]
public sealed class TracingTests : IDisposable
{
    private const string TraceId = "0af7651916cd43dd8448eb211c80319c";
    private const string ParentId = "b7ad6b7169203331";

    private readonly TestFolder _folder = new();
    private ServerProcess? _member;

    public void Dispose()
    {
        _member?.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Call_OfASampledCaller_HasASpanUnderTheCallers()
    {
        using var folder = new TestFolder();
        await using var collector = await SpanCollector.StartAsync();
        using var member = await StartAsync(
            folder,
            collector,
            "--distributed-tracing-service-name",
            "the-store",
            "--distributed-tracing-instance-id",
            "m-7"
        );
        using var channel = new GrpcChannel(member.Endpoint);
        var headers = new Metadata();
        headers.Add("traceparent", $"00-{TraceId}-{ParentId}-01");

        await channel.UnaryAsync(
            GrpcPaths.Range,
            new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k") },
            RangeResponse.Parser,
            new CallOptions { Headers = headers }
        );

        var message = await collector.MessageWithAsync(Timeouts.Usual, "etcdserverpb.KV/Range");
        Assert.All([Bytes(TraceId), Bytes(ParentId), "the-store", "m-7", "rpc.system", "rpc.grpc.status_code"], text =>
            message.Should().Contain(text)
        );
    }

    /// <summary>
    /// The sampling rate applies to calls without a parent trace. Rate 0 samples none of them, and a million samples
    /// all.
    /// </summary>
    [Fact]
    public async Task Call_WithoutAParent_IsSampledAtTheRate()
    {
        using var folder = new TestFolder();
        await using var collector = await SpanCollector.StartAsync();
        using (var none = await StartAsync(folder, collector))
        {
            await PutAsync(none, "unseen");
            await none.TerminateAsync(); // A clean stop exports any pending spans.
        }

        using var all = await StartAsync(folder, collector, "--distributed-tracing-sampling-rate", "1000000");
        await PutAsync(all, "seen");

        var message = await collector.MessageWithAsync(Timeouts.Usual, "etcdserverpb.KV/Put");
        // A single span has the method twice: in its name, and in its attribute rpc.method.
        (message.Split("etcdserverpb.KV/Put").Length - 1).Should().Be(2);
    }

    [Fact]
    public async Task Call_WhileTheCollectorIsAway_IsAnswered_AndTheMemberWarns()
    {
        var member = await TraceOnePutAsync($"127.0.0.1:{FreePorts.Take(1)[0]}", []);

        await member.UntilLoggedAsync("cannot send traces to the collector");
        await member.TerminateAsync();

        member.Process.ExitCode.Should().Be(0);
        member.Process.Errors.Should().MatchRegex("\"warn\".*cannot send traces.*Connection refused");
    }

    [Fact]
    public async Task Spans_ThatTheCollectorRefuses_GetAWarning()
    {
        await using var collector = await SpanCollector.StartAsync();
        collector.Status = "16";

        var member = await TraceOnePutAsync(collector.Address, []);

        await member.UntilLoggedAsync("the collector answered with the gRPC status 16");
    }

    [Theory]
    [InlineData("127.0.0.1:PORT")]
    [InlineData("0.0.0.0:PORT")]
    [InlineData("[::]:PORT")]
    [InlineData(":PORT")]
    [InlineData("dns:///localhost:PORT")]
    public async Task Spans_ToEachFormOfAnAddress_ArriveDespiteAProxy(string form)
    {
        await using var collector = await SpanCollector.StartAsync();
        var proxy = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";

        var member = await TraceOnePutAsync(
            form.Replace("PORT", collector.Address.Split(':')[1], StringComparison.Ordinal),
            new()
            {
                ["HTTP_PROXY"] = proxy,
                ["HTTPS_PROXY"] = proxy,
                ["NO_PROXY"] = "",
                ["no_proxy"] = "",
            }
        );

        await collector.MessageWithAsync(Timeouts.Usual, "etcdserverpb.KV/Put");
        member.Process.Errors.Should().NotContain("traces");
    }

    [Fact]
    public async Task Spans_ToASocketFile_Arrive()
    {
        await using var collector = await SpanCollector.StartAsync(_folder.Combine("socket"));

        await TraceOnePutAsync("unix://" + _folder.Combine("socket"), []);

        await collector.MessageWithAsync(Timeouts.Usual, "etcdserverpb.KV/Put");
    }

    [Theory]
    [InlineData("dns:collector:4317", "collector:4317")]
    [InlineData("dns:4317", "dns:4317")]
    [InlineData("passthrough:///[::1]:4317", "[::1]:4317")]
    [InlineData("http://collector:4317/", "collector:4317")]
    [InlineData("collector", "collector:80")]
    [InlineData("unix:run/socket", "run/socket")]
    [InlineData("unix-abstract:name", "@name")]
    [InlineData("https://collector:4317", null)]
    [InlineData("dns://resolver/collector:4317", null)]
    [InlineData("collector:0", null)]
    [InlineData("unix:", null)]
    [InlineData("", null)]
    public void Address_IsReadAsGrpcDoes_OrNotAtAll(string address, string? dialled)
    {
        var collector = CollectorAddress.Read(address);
        var read = collector?.SocketPath?.Replace('\0', '@')
            ?? (collector is null ? null : $"{collector.Host}:{collector.Port}");

        read.Should().Be(dialled);
    }

    [Fact]
    public async Task Variables_AddAttributesAndHeaders_AndAMalformedHeaderIsSkipped()
    {
        await using var collector = await SpanCollector.StartAsync();

        var member = await TraceOnePutAsync(
            collector.Address,
            new()
            {
                ["OTEL_RESOURCE_ATTRIBUTES"] = "site=north-7,service.name=overridden",
                ["OTEL_EXPORTER_OTLP_HEADERS"] = "hush,authorization=Bearer%20a=b,bad name=hush,",
            }
        );

        (await collector.MessageWithAsync(Timeouts.Usual, "north-7")).Should().NotContain("overridden");
        collector.Authorization.Should().Be("Bearer a=b");
        member
            .Process.Errors.Should()
            .Contain("header 1 of OTEL_EXPORTER_OTLP_HEADERS")
            .And.Contain("header 3 of")
            .And.NotContain("hush");
    }

    [Fact]
    public async Task Variable_ThatTheSdkRefuses_CostsOnlyTheTraces()
    {
        await using var collector = await SpanCollector.StartAsync();

        var member = await TraceOnePutAsync(collector.Address, new() { ["OTEL_DOTNET_EXPERIMENTAL_OTLP_RETRY"] = "x" });

        await member.UntilLoggedAsync("an OTEL_ variable is invalid; sending no traces");
    }

    [Theory]
    [InlineData("-1", "error in tracing config: tracing sampling rate must be positive")]
    [InlineData("1000001", "error in tracing config: tracing sampling rate must be less than or equal to 1000000")]
    public void Rate_OutOfBounds_IsRefused(string rate, string error)
    {
        var settings = Settings.Join(
            ServerCommandLine.Read(["--enable-distributed-tracing", "--distributed-tracing-sampling-rate", rate]),
            new Dictionary<string, string>()
        );

        Invoking(() => TracingSettings.Read(settings))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be(error);
    }

    private static async Task<ServerProcess> StartAsync(
        TestFolder folder,
        SpanCollector collector,
        params string[] further
    )
    {
        var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            ["--enable-distributed-tracing", "--distributed-tracing-address", collector.Address, .. further]
        );
        member.Start();
        await member.UntilReadyAsync();
        return member;
    }

    /// <summary>Starts a member that sends each span at once, and makes one put.</summary>
    private async Task<ServerProcess> TraceOnePutAsync(string address, Dictionary<string, string> variables)
    {
        variables["OTEL_BSP_SCHEDULE_DELAY"] = "50";
        _member = ServerProcess
            .OneMember(Checkout.Server, _folder.Combine("data"), "--enable-distributed-tracing")
            .With("--distributed-tracing-sampling-rate=1000000", $"--distributed-tracing-address={address}")
            .In(variables);
        _member.Start();
        await _member.UntilReadyAsync();
        await PutAsync(_member, "k");
        return _member;
    }

    private static async Task PutAsync(ServerProcess member, string key)
    {
        using var channel = new GrpcChannel(member.Endpoint);
        await channel.UnaryAsync(
            GrpcPaths.Put,
            new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8(key) },
            PutResponse.Parser
        );
    }

    private static string Bytes(string hex) => System.Text.Encoding.Latin1.GetString(Convert.FromHexString(hex));
}
