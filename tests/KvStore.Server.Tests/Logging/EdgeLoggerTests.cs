using KvStore.Grpc.Server;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace KvStore.Server.Tests;

public sealed class EdgeLoggerTests : ILogEventSink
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
        using var logger = new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();
        using var json = new StringWriter();
        using var console = new StringWriter();

        new EdgeLogger(logger).Warn("a text", _fields);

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
        using var logger = new LoggerConfiguration().MinimumLevel.Warning().WriteTo.Sink(this).CreateLogger();
        var edge = new EdgeLogger(logger);

        edge.Info("a text");
        edge.Warn("a text");
        edge.Fail("a text");

        _events.Select(static line => line.Level).Should().Equal(LogEventLevel.Warning, LogEventLevel.Error);
    }
}
