using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvStore.Testing;

/// <summary>
/// Polls a condition that gives no signal, and throws a <see cref="TimeoutException"/> that names the condition if it
/// does not come true. Without an interval, the polls back off from 2 ms to 50 ms.
/// </summary>
public static class Until
{
    /// <summary>Enough for an overloaded machine. Most conditions come true within milliseconds.</summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromSeconds(100);

    private static readonly TimeSpan _backoffMin = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan _backoffMax = TimeSpan.FromMilliseconds(50);

    public static Task TrueAsync(
        Func<bool> condition,
        TimeSpan? timeout = null,
        TimeSpan? interval = null,
        Func<string>? details = null,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    ) => TrueAsync(() => Task.FromResult(condition()), timeout, interval, details, what);

    /// <summary>For a long condition, which reads better as the last argument.</summary>
    public static Task TrueAsync(string what, Func<Task<bool>> condition) => TrueAsync(condition, what: what);

    /// <param name="condition">Checked at once, and then after each interval.</param>
    /// <param name="timeout">How long the condition may stay false.</param>
    /// <param name="interval">The time between two checks.</param>
    /// <param name="details">Called after a timeout. Its text, such as a server's log, is added to the message.</param>
    /// <param name="what">Names the condition in the message.</param>
    public static async Task TrueAsync(
        Func<Task<bool>> condition,
        TimeSpan? timeout = null,
        TimeSpan? interval = null,
        Func<string>? details = null,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    )
    {
        var limit = timeout ?? _defaultTimeout;
        var clock = Stopwatch.StartNew();
        var backoff = _backoffMin;
        while (!await condition())
        {
            if (clock.Elapsed > limit)
                throw new TimeoutException($"not true after {limit.TotalSeconds} s: {what}\n{details?.Invoke()}");
            await Task.Delay(interval ?? backoff);
            backoff = 2 * backoff < _backoffMax ? 2 * backoff : _backoffMax;
        }
    }
}
