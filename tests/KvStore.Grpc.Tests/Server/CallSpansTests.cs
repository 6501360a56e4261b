using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Our tracing spans have the same attributes as etcd's, so that queries and dashboards made for etcd keep working.
/// </summary>
public sealed class CallSpansTests
{
    [Theory]
    [InlineData(StatusCode.OK, "OK", ActivityStatusCode.Unset)]
    [InlineData(StatusCode.Canceled, "CANCELLED", ActivityStatusCode.Unset)]
    [InlineData(StatusCode.ResourceExhausted, "RESOURCE_EXHAUSTED", ActivityStatusCode.Unset)]
    [InlineData(StatusCode.Unavailable, "UNAVAILABLE", ActivityStatusCode.Error)]
    public async Task Call_HasTheAttributesOfEtcdsSpans(StatusCode code, string name, ActivityStatusCode outcome)
    {
        var spans = new ConcurrentQueue<Activity>();
        await using var host = await GrpcHost.StartAsync(table =>
            table.Unary(TestMethods.Fail, (_, context) =>
                code == StatusCode.OK ? TestMethods.Answer() : context.Refuse(code, "no")
            )
        );
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == CallSpans.SourceName,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        using var channel = new GrpcChannel(host.Endpoint);
        var call = channel.UnaryAsync(TestMethods.Fail.Path, default, new CallOptions { Repeat = RepeatRule.Never });
        if (code == StatusCode.OK)
            await call;
        else
            await Awaiting(() => call).Should().ThrowExactlyAsync<GrpcException>();

        // The span is found by its port, because other tests' servers emit spans too. The test waits, because the span
        // ends after the response.
        Activity? span = null;
        SpinWait
            .SpinUntil(
                () =>
                    (span = spans.FirstOrDefault(span => Equals(span.GetTagItem("server.port"), host.Port)))
                        is not null,
                TimeSpan.FromSeconds(20)
            )
            .Should()
            .BeTrue();
        var path = TestMethods.Fail.Path[1..];
        (span!.OperationName, span.Kind, span.Status).Should().Be((path, ActivityKind.Server, outcome));
        foreach (
            var (attribute, value) in new (string, object)[]
            {
                ("rpc.system.name", "grpc"),
                ("rpc.method", path),
                ("server.address", "127.0.0.1"),
                ("server.port", host.Port),
                ("rpc.response.status_code", name),
                // These attributes belong to the older OpenTelemetry conventions.
                ("rpc.system", "grpc"),
                ("rpc.service", path[..path.LastIndexOf('/')]),
                ("rpc.grpc.status_code", (int)code),
            }
        )
            (attribute, span.GetTagItem(attribute)).Should().Be((attribute, value));
    }
}
