using Microsoft.Extensions.Logging;

namespace KvStore.Ctl;

/// <summary>
/// A logger for the client library that prints only one warning: a lock or an election is blocked by an unrelated key
/// below its name.
/// </summary>
internal sealed class BlockedLockLog(TextWriter errors) : ILoggerFactory, ILogger
{
    private const string BlockedEvent = "QueueBlocked";

    public ILogger CreateLogger(string categoryName) => this;

    public bool IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (eventId.Name != BlockedEvent)
            return;
        errors.Write(WarningLine.Of("waiting for another key", "reason", formatter(state, exception)));
        errors.Flush();
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose() { }
}
