using KvStore.Grpc.Testing;
using KvStore.Server;
using Microsoft.Extensions.Logging;

namespace KvStore.Proxy.Tests;

/// <summary>
/// Runs a proxy in the test's process, configured by command-line flags. The proxy must log no error.
/// </summary>
internal sealed class RunningProxy : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly RecordingLogger _log = new();
    private Task _running = Task.CompletedTask;

    private RunningProxy() => Client = new TestClient(Address);

    public string Address { get; } = FreeAddress();

    public TestClient Client { get; }

    public IEnumerable<string> Log => _log.Lines.Select(line => line.Message);

    public static Task<RunningProxy> GrpcAsync(string endpoints, params string[] flags) =>
        GrpcAsync(endpoints, options => options, flags);

    /// <summary>Starts a gRPC proxy with long timeouts, so that a busy machine changes no result.</summary>
    public static Task<RunningProxy> GrpcAsync(
        string endpoints,
        Func<GrpcProxyOptions, GrpcProxyOptions> change,
        params string[] flags
    ) =>
        StartAsync(
            async (address, logger, onReady, stop) =>
            {
                var command = new GrpcProxyCommand(
                    new ProxyCommandLine(
                        GrpcProxyFlags.Flags,
                        [
                            "--listen-addr",
                            address,
                            "--advertise-client-url",
                            address,
                            "--endpoints",
                            endpoints,
                            .. flags,
                        ]
                    )
                );
                var options = await command.PrepareAsync(logger, stop);
                options = options with
                {
                    CacheAgeMax = TimeSpan.FromHours(1),
                    AnswerTimeMax = Timeouts.Longer,
                    StopTime = Timeouts.Longer,
                    CloseTime = Timeouts.Longer,
                    Channel = options.Channel with { ConnectTimeout = Timeouts.Longer },
                };
                await command.ServeAsync(change(options), logger, onReady, stop);
            }
        );

    public static Task<RunningProxy> GatewayAsync(string endpoints) =>
        StartAsync(
            (address, logger, onReady, stop) =>
                new GatewayCommand(
                    new ProxyCommandLine(GatewayFlags.Flags, ["--listen-addr", address, "--endpoints", endpoints])
                ).RunAsync(logger, onReady, stop)
        );

    public Task<double> MetricAsync(string name) => Steps.MetricAsync(Address, "/proxy/metrics", name);

    public Task UntilMetricAsync(string name, double value) =>
        Until.TrueAsync(async () => await MetricAsync(name) == value, what: $"{name} is {value}");

    public Task StopAsync()
    {
        _stop.Cancel();
        return _running.WaitAsync(Timeouts.Longer);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopAsync();
        _stop.Dispose();
        _log.Lines.Where(line => line.Level >= LogLevel.Error).Select(line => line.Text).Should().BeEmpty();
    }

    private static async Task<RunningProxy> StartAsync(Func<string, ILogger, Action, CancellationToken, Task> run)
    {
        var proxy = new RunningProxy();
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        proxy._running = Task.Run(() => run(proxy.Address, proxy._log, ready.SetResult, proxy._stop.Token));
        await await Task.WhenAny(ready.Task, proxy._running).WaitAsync(Timeouts.Longer);
        return proxy;
    }
}
