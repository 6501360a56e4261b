using System.Collections.Concurrent;
using KvStore.Testing;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Tests;

/// <summary>Keeps every log line as "Level: text".</summary>
internal sealed class KeptLog : ILoggerFactory, ILoggerProvider, ILogger
{
    private readonly ConcurrentQueue<string> _lines = new();

    public IReadOnlyList<string> Lines => [.. _lines];

    public Task UntilAsync(string part) =>
        Until.TrueAsync(() => _lines.Any(line => line.Contains(part, StringComparison.Ordinal)));

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => _lines.Enqueue($"{logLevel}: {formatter(state, exception)}");

    public ILogger CreateLogger(string categoryName) => this;

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose() { }
}
