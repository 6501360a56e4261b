using Microsoft.Extensions.Logging;
using Fields = System.ReadOnlySpan<(string Name, object? Value)>;

namespace KvStore.Grpc.Server;

/// <summary>
/// Logs a fixed text and named fields, as etcd does. <c>[LoggerMessage]</c> cannot: it takes the names of fields from
/// placeholders in the text, and etcd's names have hyphens.
/// </summary>
public static class LogLines
{
    public static void DebugEvent(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Debug, exception: null, message, fields);

    public static void Info(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Information, exception: null, message, fields);

    public static void Warn(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Warning, exception: null, message, fields);

    public static void Fail(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Error, exception: null, message, fields);

    public static void Fail(this ILogger logger, Exception? exception, string message, params Fields fields) =>
        Write(logger, LogLevel.Error, exception, message, fields);

    /// <summary>Logs why the process ends, at any log level.</summary>
    public static void FatalEvent(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Critical, exception: null, message, fields);

    private static void Write(ILogger logger, LogLevel level, Exception? exception, string message, Fields fields)
    {
        if (logger.IsEnabled(level))
        {
            // Capturing the parameter would allocate also for a line that is left out.
            var text = message;
            logger.Log(level, eventId: default, fields.ToArray(), exception, (_, _) => text);
        }
    }
}
