using System.Globalization;
using KvStore.Grpc.Client;
using static KvStore.Server.ServerOptions;

namespace KvStore.Server;

/// <summary>
/// The settings of --enable-distributed-tracing. The collector gets OTLP over gRPC without TLS, as in etcd. An empty
/// instance ID is omitted. The sampling rate, 0 to 1,000,000, applies if the caller sends no trace.
/// </summary>
internal sealed record TracingSettings(
    EndpointName Collector,
    string ServiceName,
    string InstanceId,
    long SampledInAMillion
)
{
    private const long Million = 1_000_000;

    public static TracingSettings? Read(Settings settings)
    {
        if (!settings.Get(EnableDistributedTracingFlag))
            return null;
        var rate = settings.Get(DistributedTracingSamplingRateFlag);
        if (rate < 0)
            throw new ConfigurationException("error in tracing config: tracing sampling rate must be positive")
            {
                Setting = "distributed-tracing-sampling-rate",
            };
        if (rate > Million)
            throw new ConfigurationException(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"error in tracing config: tracing sampling rate must be less than or equal to {Million}"
                )
            )
            {
                Setting = "distributed-tracing-sampling-rate",
            };
        var address = settings.Get(DistributedTracingAddressFlag);
        if (CollectorAddress.Read(address) is not { } collector)
        {
            settings.Warn($"--distributed-tracing-address={address} is not a host and a port; sending no traces");
            return null;
        }

        var service = settings.Get(DistributedTracingServiceNameFlag);
        // etcd starts with an empty name, but OpenTelemetry for .NET refuses it.
        if (service.Length == 0)
        {
            service = DistributedTracingServiceNameFlag.Default;
            settings.Warn($"--distributed-tracing-service-name is empty; using {service}");
        }

        return new TracingSettings(collector, service, settings.Get(DistributedTracingInstanceIdFlag), rate);
    }
}
