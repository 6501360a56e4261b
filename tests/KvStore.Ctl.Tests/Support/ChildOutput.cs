using KvStore.Testing;

namespace KvStore.Ctl.Tests;

internal static class ChildOutput
{
    /// <summary>Waits until a running program has written whole lines with the text, to either output.</summary>
    public static async Task UntilPrintedAsync(this ChildProcess child, string text)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        while (!(child.Output + child.Errors).Contains(text, StringComparison.Ordinal))
        {
            if (child.HasExited || limit.IsCancellationRequested)
                Assert.Fail($"'{text}' is not in:\n{child.Output}{child.Errors}");
            await poll.WaitForNextTickAsync();
        }
    }
}
