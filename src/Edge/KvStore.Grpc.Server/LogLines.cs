using Microsoft.Extensions.Logging;
using Fields = System.ReadOnlySpan<(string Name, object? Value)>;

namespace KvStore.Grpc.Server;

/// <summary>
/// Logs a fixed text and named fields, as etcd does. <c>[LoggerMessage]</c> cannot: it takes the names of fields from
/// placeholders in the text, and etcd's names have hyphens.
/// </summary>
public static class LogLines
{
    public static void Info(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Information, message, fields);

    public static void Warn(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Warning, message, fields);

    public static void Fail(this ILogger logger, string message, params Fields fields) =>
        Write(logger, LogLevel.Error, message, fields);

    private static void Write(ILogger logger, LogLevel level, string message, Fields fields)
    {
        if (logger.IsEnabled(level))
            logger.Log(level, eventId: default, fields.ToArray(), exception: null, (_, _) => message);
    }
}
