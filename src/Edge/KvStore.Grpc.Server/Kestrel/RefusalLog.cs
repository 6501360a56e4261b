using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Grpc.Server;

/// <summary>
/// Reports why Kestrel itself has refused a request or ended a connection, and when a connection has used up its
/// streams. No handler sees these events, and Kestrel tells them only in its debug log. Each cause has a
/// <see cref="LogThrottle"/> of its own, so that a frequent one does not hide the others. Any thread.
/// </summary>
public sealed class RefusalLog : ILoggerProvider, ILogger
{
    /// <summary>
    /// Causes beyond this number share one throttle, because a cause can contain text chosen by the client.
    /// </summary>
    private const int ThrottlesMax = 16;

    private const int CauseCharsMax = 200;

    /// <summary>
    /// Refusals share a log throttle if this many leading letters of their cause texts are equal. Digits are ignored,
    /// because they are HTTP/2 stream IDs.
    /// </summary>
    private const int KeyLettersMax = 60;

    private static readonly string[] _categories =
    [
        "Microsoft.AspNetCore.Server.Kestrel.BadRequests",
        "Microsoft.AspNetCore.Server.Kestrel.Http2",
    ];

    private readonly TimeProvider _time;
    private readonly Action<string, long> _onRefused;
    private readonly Action<long> _onStreamsUsedUp;
    private readonly Lock _lock = new();
    private readonly Dictionary<string, LogThrottle> _throttles = [];
    private readonly LogThrottle _shared;
    private readonly LogThrottle _streamsUsedUp;

    private RefusalLog(TimeProvider time, Action<string, long> onRefused, Action<long> onStreamsUsedUp)
    {
        _time = time;
        _onRefused = onRefused;
        _onStreamsUsedUp = onStreamsUsedUp;
        _shared = new LogThrottle(time);
        _streamsUsedUp = new LogThrottle(time);
    }

    /// <summary>
    /// Adds this log to a web server. <paramref name="onRefused"/> is called with the cause, and the number of such
    /// refusals so far. <paramref name="onStreamsUsedUp"/> gets how often a connection has opened its last stream.
    /// </summary>
    public static void AddTo(
        ILoggingBuilder logging,
        TimeProvider time,
        Action<string, long> onRefused,
        Action<long> onStreamsUsedUp
    )
    {
        logging.AddProvider(new RefusalLog(time, onRefused, onStreamsUsedUp));
        foreach (var category in _categories)
            logging.AddFilter<RefusalLog>(category, LogLevel.Debug);
    }

    ILogger ILoggerProvider.CreateLogger(string categoryName) =>
        _categories.Contains(categoryName) ? this : NullLogger.Instance;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Debug;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (eventId.Name == "Http2MaxConcurrentStreamsReached" && _streamsUsedUp.ShouldLog(out var times))
            _onStreamsUsedUp(times);

        var isRefusal = eventId.Name switch
        {
            "ConnectionBadRequest" or "Http2ConnectionError" or "Http2StreamError" or "HPackDecodingError" => true,
            // Only PROTOCOL_ERROR is a refusal by Kestrel. Our handlers reset streams too, but with other codes.
            "Http2StreamResetAbort" => formatter(state, null).Contains("PROTOCOL_ERROR", StringComparison.Ordinal),
            _ => false,
        };
        if (!isRefusal || exception is not { Message: var message })
            return;
        var cause = message[..Math.Min(message.Length, CauseCharsMax)];
        if (ThrottleOf(cause).ShouldLog(out var count))
            _onRefused(cause, count);
    }

    public void Dispose()
    {
        // Nothing to release.
    }

    private LogThrottle ThrottleOf(string cause)
    {
        var key = string.Concat(cause.Where(char.IsAsciiLetter).Take(KeyLettersMax));
        lock (_lock)
        {
            if (_throttles.TryGetValue(key, out var known))
                return known;
            if (_throttles.Count >= ThrottlesMax)
                return _shared;
            var throttle = new LogThrottle(_time);
            _throttles[key] = throttle;
            return throttle;
        }
    }
}
