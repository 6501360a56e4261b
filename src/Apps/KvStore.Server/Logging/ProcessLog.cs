using System.Globalization;
using KvStore.Primitives;
using Serilog.Core;
using Serilog.Core.Enrichers;
using Serilog.Extensions.Logging;

namespace KvStore.Server;

/// <summary>
/// Passes the lines of a member or proxy to Serilog, whose own adapter would not write durations as etcd does.
/// Disposing it writes the lines that still wait.
/// </summary>
internal sealed class ProcessLog(Logger serilog) : ILogger, IDisposable
{
    /// <summary>Creates the provider for ASP.NET Core, whose lines have placeholders and name their caller.</summary>
    public ILoggerProvider CreateProvider() => new SerilogLoggerProvider(serilog);

    public bool IsEnabled(LogLevel logLevel) => serilog.IsEnabled(LevelConvert.ToSerilogLevel(logLevel));

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var fields = state as (string Name, object? Value)[] ?? [];
        var enrichers = new ILogEventEnricher[fields.Length];
        for (var i = 0; i < fields.Length; i++)
            enrichers[i] = new PropertyEnricher(fields[i].Name, Written(fields[i].Value));
        // The message is a constant without placeholders.
        serilog
            .ForContext(enrichers)
            .Write(LevelConvert.ToSerilogLevel(logLevel), exception, formatter(state, exception));
    }

    public void Dispose() => serilog.Dispose();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    /// <summary>Formats durations and times as etcd's log does, because scripts parse them.</summary>
    private static object? Written(object? value) =>
        value switch
        {
            TimeSpan duration => GoDuration.Format(duration),
            DateTimeOffset time => time.UtcDateTime.ToString(
                "yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'",
                CultureInfo.InvariantCulture
            ),
            _ => value,
        };
}
