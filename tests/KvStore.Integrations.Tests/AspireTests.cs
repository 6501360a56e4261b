using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using KvStore.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace KvStore.Integrations.Tests;

public sealed class AspireTests : ApplicationFixture
{
    private readonly HostApplicationBuilder _service = Host.CreateEmptyApplicationBuilder(
        new HostApplicationBuilderSettings()
    );

    /// <summary>
    /// The test server stands in for the KvStore container that Aspire would start. A test in tests/machines runs the
    /// real container.
    /// </summary>
    [Fact]
    public async Task Resource_ItsConnectionString_GivesTheServiceAHealthyClient()
    {
        var kv = DistributedApplication
            .CreateBuilder(new DistributedApplicationOptions { DisableDashboard = true })
            .AddKvStore("kv")
            .WithDataVolume("data")
            .Resource;
        var endpoint = kv.Annotations.OfType<EndpointAnnotation>().Single();
        endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, "127.0.0.1", new Uri(Server.Endpoint).Port);
        _service.Configuration["ConnectionStrings:kv"] = await kv.ConnectionStringExpression.GetValueAsync(default);
        _service.AddKvStoreClient("kv").AddKvStoreClient("kv");
        _service.Services.PostConfigure<HealthCheckServiceOptions>(checks =>
            checks.Registrations.Single().Timeout = Patience
        );
        using var host = _service.Build();

        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync())
            .Entries["KvStore.Client"]
            .Status.Should()
            .Be(HealthStatus.Healthy);
        endpoint.TargetPort.Should().Be(2379);
        kv.Annotations.OfType<ContainerMountAnnotation>().Single().Target.Should().Be("/var/lib/kvstore");
    }

    [Fact]
    public void KeyedClient_SettingsOfItsConnection_OverrideTheCommonOnes()
    {
        _service.Configuration["ConnectionStrings:kv"] = $"{Server.Endpoint}, {Server.Endpoint}";
        _service.Configuration["Aspire:KvStore:Client:User"] = "common";
        _service.Configuration["Aspire:KvStore:Client:CallTimeout"] = "00:00:03";
        _service.Configuration["Aspire:KvStore:Client:kv:User"] = "own";
        _service.Configuration["Aspire:KvStore:Client:kv:DisableHealthChecks"] = "true";
        _service.AddKeyedKvStoreClient("kv", read => read with { Password = "secret" });
        using var host = _service.Build();

        var options = host.Services.GetRequiredKeyedService<IKvClient>("kv").Options;
        (options.Endpoints.Count, options.User, options.Password, options.CallTimeout)
            .Should()
            .Be((2, "own", "secret", TimeSpan.FromSeconds(3)));
        host.Services.GetService<HealthCheckService>().Should().BeNull();
    }

    [Fact]
    public void Client_SettingsOfTheConnectionString_JoinThoseOfTheSection()
    {
        _service.Configuration["ConnectionStrings:kv"] = "https://a:1,user=app,password=old,caFile=ca.crt";
        _service.Configuration["Aspire:KvStore:Client:Password"] = "new";
        KvClientOptions? options = null;
        _service.AddKvStoreClient("kv", read => options = read);

        (options!.Endpoints.Single(), options.User, options.Password, options.Tls?.CaFile)
            .Should()
            .Be(("https://a:1", "app", "new", "ca.crt"));
    }

    [Fact]
    public void Client_EndpointsThatTheApplicationRewrites_NeedNotBeValidBefore()
    {
        _service.Configuration["ConnectionStrings:kv"] = "etcd://a:1, etcd://b:2";
        string[]? given = null;
        _service.AddKvStoreClient("kv", read =>
        {
            given = [.. read.Endpoints];
            return read with { Endpoints = [Server.Endpoint] };
        });
        using var host = _service.Build();

        given.Should().Equal("etcd://a:1", "etcd://b:2");
        host.Services.GetRequiredService<IKvClient>().Options.Endpoints.Should().Equal(Server.Endpoint);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(" , ")]
    public void Client_NoConnectionString_SaysWhatToSet(string? connectionString)
    {
        _service.Configuration["ConnectionStrings:kv"] = connectionString;
        Invoking(() => _service.AddKvStoreClient("kv"))
            .Should()
            .Throw<InvalidOperationException>()
            .WithMessage("*ConnectionStrings:kv*");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Client_TracesAndMetrics_ReachOpenTelemetryUnlessDisabled(bool isDisabled)
    {
        _service.Configuration["ConnectionStrings:kv"] = Server.Endpoint;
        _service.Configuration["Aspire:KvStore:Client:DisableTracing"] = _service.Configuration[
            "Aspire:KvStore:Client:DisableMetrics"
        ] = $"{isDisabled}";
        var spans = new Exporter<System.Diagnostics.Activity>();
        var metrics = new Exporter<Metric>();
        _service
            .AddKvStoreClient("kv")
            .Services.AddOpenTelemetry()
            .WithTracing(tracing => tracing.AddProcessor(new SimpleActivityExportProcessor(spans)))
            .WithMetrics(meters => meters.AddReader(new BaseExportingMetricReader(metrics)));
        using var host = _service.Build();
        host.Services.GetRequiredService<TracerProvider>();
        var provider = host.Services.GetRequiredService<MeterProvider>();

        await host.Services.GetRequiredService<IKvClient>().Kv.PutAsync("key", "value");
        provider.ForceFlush();

        (spans.HasItems, metrics.HasItems).Should().Be((!isDisabled, !isDisabled));
    }

    private sealed class Exporter<T> : BaseExporter<T>
        where T : class
    {
        public bool HasItems { get; private set; }

        public override ExportResult Export(in Batch<T> batch)
        {
            HasItems |= batch.Count > 0;
            return ExportResult.Success;
        }
    }
}
