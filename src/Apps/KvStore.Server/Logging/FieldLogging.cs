using System.Globalization;
using KvStore.Primitives;
using Serilog;
using Serilog.Core;
using Serilog.Core.Enrichers;
using Serilog.Events;

namespace KvStore.Server;

/// <summary>Logs events as a fixed text and named fields, so that searches find them.</summary>
internal static class FieldLogging
{
    public static void Info(
        this ILogger logger,
        string message,
        params ReadOnlySpan<(string Name, object? Value)> fields
    ) => Write(logger, LogEventLevel.Information, null, message, fields);

    public static void Warn(
        this ILogger logger,
        string message,
        params ReadOnlySpan<(string Name, object? Value)> fields
    ) => Write(logger, LogEventLevel.Warning, null, message, fields);

    public static void Fail(
        this ILogger logger,
        Exception? exception,
        string message,
        params ReadOnlySpan<(string Name, object? Value)> fields
    ) => Write(logger, LogEventLevel.Error, exception, message, fields);

    /// <summary>Logs why the process ends, at any log level.</summary>
    public static void FatalEvent(
        this ILogger logger,
        string message,
        params ReadOnlySpan<(string Name, object? Value)> fields
    ) => Write(logger, LogEventLevel.Fatal, null, message, fields);

    public static void DebugEvent(
        this ILogger logger,
        string message,
        params ReadOnlySpan<(string Name, object? Value)> fields
    ) => Write(logger, LogEventLevel.Debug, null, message, fields);

    public static void Write(
        ILogger logger,
        LogEventLevel level,
        Exception? exception,
        string message,
        ReadOnlySpan<(string Name, object? Value)> fields
    )
    {
        if (!logger.IsEnabled(level))
            return;
        var enrichers = new ILogEventEnricher[fields.Length];
        for (var i = 0; i < fields.Length; i++)
            enrichers[i] = new PropertyEnricher(fields[i].Name, Written(fields[i].Value));
        // The message is a constant without placeholders.
        logger.ForContext(enrichers).Write(level, exception, message);
    }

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
