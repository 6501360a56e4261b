using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace KvStore.Server;

/// <summary>
/// Sends traces of calls to a collector. If the collector is slow or unreachable, traces are lost, but calls are not
/// delayed.
/// </summary>
internal static class Tracing
{
    private const double Million = 1_000_000;

    /// <summary>Null if tracing is off. Disposing the result sends the remaining traces.</summary>
    public static IDisposable? Start(TracingSettings? settings)
    {
        if (settings is null)
            return null;
        var resource = ResourceBuilder
            .CreateEmpty()
            .AddService(
                settings.ServiceName,
                serviceInstanceId: settings.InstanceId is { Length: > 0 } id ? id : null,
                autoGenerateServiceInstanceId: false
            );
        return Sdk.CreateTracerProviderBuilder()
            .SetResourceBuilder(resource)
            .AddSource(CallSpans.SourceName)
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(settings.SampledInAMillion / Million)))
            .AddOtlpExporter(exporter =>
            {
                exporter.Endpoint = settings.Collector;
                exporter.Protocol = OtlpExportProtocol.Grpc;
                // The time of an export includes connecting.
                exporter.TimeoutMilliseconds = (int)GrpcChannelOptions.ConnectTimeoutDefault.TotalMilliseconds;
            })
            .Build();
    }
}
