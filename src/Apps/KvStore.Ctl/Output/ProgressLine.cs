using System.Globalization;

namespace KvStore.Ctl;

/// <summary>
/// Shows the progress of long work in one line on the terminal. Nothing is shown if standard error is not a terminal,
/// or if the work takes less than a second. The line is removed when the work ends.
/// </summary>
internal sealed class ProgressLine(TextWriter errors, bool hasTerminal, TimeProvider time)
{
    /// <summary>Progress is shown only after this time.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(200);

    private const int BarColumns = 30;
    private const string Wiped = "\r\u001b[K"; // go to the start of the line and clear it

    public async Task WhileAsync(Task work, Func<string> text)
    {
        if (hasTerminal && !await EndsWithinAsync(work, Silence))
        {
            do await WriteAsync($"{Wiped}{text()}");
            while (!await EndsWithinAsync(work, _interval));
            await WriteAsync(Wiped);
        }

        await work;
    }

    public async Task<T> WhileAsync<T>(Task<T> work, Func<string> text)
    {
        await WhileAsync((Task)work, text);
        return await work;
    }

    /// <summary>Runs synchronous work, and shows its progress until it returns.</summary>
    public T While<T>(Func<T> work, Func<string> text) =>
        hasTerminal ? WhileAsync(Task.Run(work), text).GetAwaiter().GetResult() : work();

    public void While(Action work, Func<string> text)
    {
        if (hasTerminal)
            WhileAsync(Task.Run(work), text).GetAwaiter().GetResult();
        else
            work();
    }

    /// <summary>Writes a permanent line over the progress line. The progress line then reappears below it.</summary>
    public Task InsertAsync(string line) => WriteAsync(hasTerminal ? Wiped + line : line);

    /// <summary>Formats a progress bar, such as "12 / 60 [======>                       ] 20 %".</summary>
    public static string Bar(long done, long total)
    {
        var share = total <= 0 ? 1 : Math.Clamp((double)done / total, 0, 1);
        var filled = (int)(share * BarColumns);
        var bar = new string('=', filled) + (filled < BarColumns ? ">" : "");
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{done} / {total} [{bar.PadRight(BarColumns)}] {share * 100:0} %"
        );
    }

    /// <summary>
    /// The text for work whose share is unknown, such as "hashing: 12 s". The seconds count from now.
    /// </summary>
    public static Func<string> Elapsed(string activity)
    {
        var started = TimeProvider.System.GetTimestamp();
        return () => $"{activity}: {(long)TimeProvider.System.GetElapsedTime(started).TotalSeconds} s";
    }

    private async Task<bool> EndsWithinAsync(Task work, TimeSpan limit)
    {
        await work.WaitAsync(limit, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return work.IsCompleted;
    }

    private async Task WriteAsync(string line)
    {
        await errors.WriteAsync(line);
        await errors.FlushAsync();
    }
}
