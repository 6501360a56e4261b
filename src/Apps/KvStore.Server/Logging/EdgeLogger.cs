using Microsoft.Extensions.Logging;
using Serilog.Extensions.Logging;

namespace KvStore.Server;

/// <summary>
/// Passes the lines of the services and the peer transport to the server's log. Serilog's own adapter would not write
/// durations as etcd does.
/// </summary>
internal sealed class EdgeLogger(Serilog.ILogger logger) : ILogger
{
    public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(LevelConvert.ToSerilogLevel(logLevel));

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var level = LevelConvert.ToSerilogLevel(logLevel);
        FieldLogging.Write(logger, level, exception, formatter(state, exception), state as (string, object?)[]);
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;
}
