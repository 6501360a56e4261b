using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace KvStore.Server;

/// <summary>
/// Sends traces of calls to a collector. If the collector is slow or unreachable, traces are lost with a warning, but
/// calls are not delayed.
/// </summary>
internal static class Tracing
{
    private const double Million = 1_000_000;

    /// <summary>Null if tracing is off. Disposing the result sends the remaining traces.</summary>
    public static IDisposable? Start(TracingSettings? settings, ILogger logger)
    {
        if (settings is null)
            return null;
        try
        {
            return Sdk.CreateTracerProviderBuilder()
                .SetResourceBuilder(Describe(settings))
                .AddSource(CallSpans.SourceName)
                .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(settings.SampledInAMillion / Million)))
                .AddOtlpExporter(exporter => Configure(exporter, settings.Collector, logger))
                .Build();
        }
        catch (Exception invalid) when (invalid is ArgumentException or FormatException or NotSupportedException)
        {
            logger.Warn("an OTEL_ variable is invalid; sending no traces", ("error", invalid.Message));
            return null;
        }
    }

    /// <summary>As in etcd, the flags override OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME.</summary>
    private static ResourceBuilder Describe(TracingSettings settings) =>
        ResourceBuilder
            .CreateEmpty()
            .AddEnvironmentVariableDetector()
            .AddService(
                settings.ServiceName,
                serviceInstanceId: settings.InstanceId is { Length: > 0 } id ? id : null,
                autoGenerateServiceInstanceId: false
            );

    private static void Configure(OtlpExporterOptions exporter, EndpointName collector, ILogger logger)
    {
        // This URL only gives the requests their authority. A collector that runs on Kestrel would refuse [::] there.
        exporter.Endpoint =
            collector.Host == "[::]" ? new Uri($"http://localhost:{collector.Port}") : collector.Address;
        exporter.Protocol = OtlpExportProtocol.Grpc;
        // The time of an export includes connecting.
        exporter.TimeoutMilliseconds = (int)GrpcChannelOptions.ConnectTimeoutDefault.TotalMilliseconds;
        // The exporter would throw at a malformed header, so the client adds the headers instead.
        exporter.Headers = null;
        exporter.HttpClientFactory = () =>
        {
            var client = new HttpClient(new CollectorConnection(collector, logger))
            {
                Timeout = GrpcChannelOptions.ConnectTimeoutDefault,
            };
            CollectorHeaders.AddTo(client.DefaultRequestHeaders, logger);
            return client;
        };
    }
}
