using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Lets one thread sleep until any other wakes it. It uses a futex, so sleeping and waking take one system call each.
/// </summary>
/// <remarks>
/// With .NET's monitors, semaphores and events, the woken thread waits for a condition variable's mutex that the waker
/// still holds, so each message made its lane sleep two or three times. Without a futex (macOS), this type uses a
/// monitor.
/// </remarks>
internal sealed class WakeSignal
{
    private const int Clear = 0;
    private const int IsSet = 1;

    /// <summary>
    /// The index of the futex word, which puts it alone in the 128 bytes that processors load together.
    /// </summary>
    private const int WordAt = 32;

    // Pinned, because the kernel uses the addresses of the word and of the time limit.
    private readonly int[] _words = GC.AllocateArray<int>(2 * WordAt, pinned: true);
    private readonly nint[] _longest = GC.AllocateArray<nint>(2, pinned: true);
    private readonly nint _address;

    public WakeSignal() => _address = Marshal.UnsafeAddrOfPinnedArrayElement(_words, WordAt);

    public void Set()
    {
        if (Interlocked.Exchange(ref _words[WordAt], IsSet) != Clear)
            return;
        if (OperatingSystem.IsLinux())
        {
            Futex.WakeOne(_address);
            return;
        }

        lock (_words)
            Monitor.Pulse(_words);
    }

    /// <summary>Sleeps until the next <see cref="Set"/>. Returns at once if it was already called.</summary>
    public void Wait()
    {
        // The kernel checks the word again before it lets the thread sleep, so no call of Set is missed.
        while (Interlocked.Exchange(ref _words[WordAt], Clear) == Clear)
        {
            if (OperatingSystem.IsLinux())
                Futex.WaitWhile(_address, Clear);
            else
                SleepWhileClear(Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>As <see cref="Wait()"/>, but with a time limit. False if the time is over.</summary>
    public bool Wait(TimeSpan longest)
    {
        var began = Stopwatch.GetTimestamp();
        while (Interlocked.Exchange(ref _words[WordAt], Clear) == Clear)
        {
            var left = longest - Stopwatch.GetElapsedTime(began);
            if (left <= TimeSpan.Zero)
                return false;
            if (OperatingSystem.IsLinux())
                Futex.WaitWhile(_address, Clear, left, _longest);
            else
                SleepWhileClear(left);
        }

        return true;
    }

    private void SleepWhileClear(TimeSpan longest)
    {
        lock (_words)
        {
            if (Volatile.Read(ref _words[WordAt]) == Clear)
                Monitor.Wait(_words, longest);
        }
    }
}
