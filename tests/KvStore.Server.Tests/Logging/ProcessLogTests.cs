using KvStore.Grpc.Server;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

public sealed class ProcessLogTests : ILogEventSink
{
    private static readonly (string, object?)[] _fields =
    [
        ("total-bytes", 7L),
        ("took", TimeSpan.FromHours(1)),
        ("users", new List<string> { "a", "b" }),
    ];

    private readonly List<LogEvent> _events = [];

    void ILogEventSink.Emit(LogEvent logEvent) => _events.Add(logEvent);

    [Fact]
    public void Line_HasItsFieldsInOrder_AndDurationsAsInGo_InBothFormats()
    {
        using var logger = new ProcessLog(new LoggerConfiguration().WriteTo.Sink(this).CreateLogger());
        using var json = new StringWriter();
        using var console = new StringWriter();

        logger.Warn("a text", _fields);

        new EtcdJsonFormatter().Format(_events.Single(), json);
        new ConsoleLineFormatter().Format(_events.Single(), console);
        json.ToString()
            .TrimEnd()
            .Should()
            .Match("""{"level":"warn","ts":"*Z","msg":"a text","total-bytes":7,"took":"1h0m0s","users":["a","b"]}""");
        console.ToString().TrimEnd().Should().EndWith(""" warn  a text total-bytes=7 took="1h0m0s" users=["a", "b"]""");
    }

    [Fact]
    public void Line_BelowTheLogLevel_IsLeftOut()
    {
        using var logger = new ProcessLog(
            new LoggerConfiguration().MinimumLevel.Warning().WriteTo.Sink(this).CreateLogger()
        );

        logger.Info("a text");
        logger.Warn("a text");
        logger.Fail("a text");
        logger.FatalEvent("a text");

        _events
            .Select(static line => line.Level)
            .Should()
            .Equal(LogEventLevel.Warning, LogEventLevel.Error, LogEventLevel.Fatal);
    }
}
