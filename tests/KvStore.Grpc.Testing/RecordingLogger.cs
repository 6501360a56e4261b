using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace KvStore.Grpc.Testing;

/// <summary>Keeps the lines that are logged. Thread-safe.</summary>
public sealed class RecordingLogger : ILogger
{
    private readonly ConcurrentQueue<LogLine> _lines = new();

    /// <summary>Raised on the thread that logs, after the line was kept.</summary>
    public event EventHandler<LogLine>? Logged;

    public IEnumerable<LogLine> Lines => _lines;

    /// <summary>The lines whose message contains <paramref name="words"/>.</summary>
    public IEnumerable<LogLine> With(string words) =>
        _lines.Where(line => line.Message.Contains(words, StringComparison.Ordinal));

    /// <summary>Waits for the first line that has <paramref name="words"/> in its message or its fields.</summary>
    public async Task<LogLine> FirstAsync(string words, TimeSpan timeout)
    {
        var first = new TaskCompletionSource<LogLine>(TaskCreationOptions.RunContinuationsAsynchronously);
        Logged += Search;
        Search(this, null);
        try
        {
            return await first.Task.WaitAsync(timeout);
        }
        finally
        {
            Logged -= Search;
        }

        void Search(object? sender, LogLine? latest)
        {
            if (_lines.FirstOrDefault(line => line.Text.Contains(words, StringComparison.Ordinal)) is { } found)
                first.TrySetResult(found);
        }
    }

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var fields = state as (string, object?)[] ?? [];
        var line = new LogLine(
            logLevel,
            formatter(state, exception),
            exception is null ? fields : [.. fields, ("error", exception)]
        );
        _lines.Enqueue(line);
        Logged?.Invoke(this, line);
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;
}

public sealed record LogLine(LogLevel Level, string Message, IReadOnlyList<(string Name, object? Value)> Fields)
{
    /// <summary>The level, the message, and name=value for each field.</summary>
    public string Text =>
        $"{Level}: {Message}{string.Concat(Fields.Select(static each => $" {each.Name}={each.Value}"))}";

    public object? this[string name] => Fields.Single(each => each.Name == name).Value;
}
