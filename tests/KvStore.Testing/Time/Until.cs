using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace KvStore.Testing;

/// <summary>
/// Polls a condition that gives no signal, and throws a <see cref="TimeoutException"/> that names the condition if it
/// does not come true. Without an interval, the polls back off from 2 ms to 50 ms.
/// </summary>
public static class Until
{
    /// <summary>The default suits an overloaded machine. Most conditions come true within milliseconds.</summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromSeconds(100);

    private static readonly TimeSpan _backoffMin = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan _backoffMax = TimeSpan.FromMilliseconds(50);

    public static Task TrueAsync(
        Func<bool> condition,
        TimeSpan? timeout = null,
        TimeSpan? interval = null,
        Func<string>? details = null,
        [CallerArgumentExpression(nameof(condition))] string what = "",
        CancellationToken cancellationToken = default
    ) => TrueAsync(() => Task.FromResult(condition()), timeout, interval, details, what, cancellationToken);

    /// <summary>An overload for a long condition, which reads better as the last argument.</summary>
    public static Task TrueAsync(string what, Func<Task<bool>> condition) => TrueAsync(condition, what: what);

    /// <param name="condition">Checked at once, and then after each interval.</param>
    /// <param name="timeout">
    /// How long the condition may stay false; it may be infinite. The default is 100 seconds, or no limit if there is a
    /// token that can be canceled.
    /// </param>
    /// <param name="interval">The time between two checks.</param>
    /// <param name="details">Called after a timeout. Its text, such as a server's log, is added to the message.</param>
    /// <param name="what">Names the condition in the message.</param>
    /// <param name="cancellationToken">Ends the wait with an <see cref="OperationCanceledException"/>.</param>
    public static async Task TrueAsync(
        Func<Task<bool>> condition,
        TimeSpan? timeout = null,
        TimeSpan? interval = null,
        Func<string>? details = null,
        [CallerArgumentExpression(nameof(condition))] string what = "",
        CancellationToken cancellationToken = default
    )
    {
        var limit = timeout ?? (cancellationToken.CanBeCanceled ? Timeout.InfiniteTimeSpan : _defaultTimeout);
        var clock = Stopwatch.StartNew();
        var backoff = _backoffMin;
        while (!await condition())
        {
            if (limit != Timeout.InfiniteTimeSpan && clock.Elapsed > limit)
                throw new TimeoutException($"not true after {limit.TotalSeconds} s: {what}\n{details?.Invoke()}");
            await Task.Delay(interval ?? backoff, cancellationToken);
            backoff = 2 * backoff < _backoffMax ? 2 * backoff : _backoffMax;
        }
    }

    /// <summary>Polls like <c>TrueAsync</c>, and returns the first result that meets the condition.</summary>
    public static async Task<T> ResultAsync<T>(
        Func<Task<T>> read,
        Func<T, bool> condition,
        TimeSpan? timeout = null,
        TimeSpan? interval = null,
        [CallerArgumentExpression(nameof(condition))] string what = "",
        CancellationToken cancellationToken = default
    )
    {
        T result = default!;
        await TrueAsync(IsMetAsync, timeout, interval, details: null, what, cancellationToken);
        return result;

        async Task<bool> IsMetAsync()
        {
            result = await read();
            return condition(result);
        }
    }
}
