namespace KvStore.Platform.Linux;

/// <summary>Makes the process handle signals like a Go program such as etcd, whatever settings it inherited.</summary>
public static class ProcessSignals
{
    private const int Interrupt = 2;
    private const int Terminate = 15;
    private const nint ByDefault = 0;
    private const nint Ignored = 1;

    /// <summary>
    /// USR1, ALRM, USR2, XCPU, XFSZ, VTALRM, PROF, IO and PWR, with their numbers on Linux for x86 and ARM. By default
    /// each would end the process without a message. Scripts written for other servers send USR1 to reopen a log file.
    /// XFSZ comes when a file reaches its size limit; without it, the write fails with a reason. The .NET runtime uses
    /// none of these signals. Empty on other systems.
    /// </summary>
    public static ReadOnlySpan<int> Harmless => OperatingSystem.IsLinux() ? [10, 14, 12, 24, 25, 26, 27, 29, 30] : [];

    /// <summary>
    /// Resets the inherited signal settings; call it before handlers are registered. A shell makes programs that it
    /// starts with "&amp;" ignore interrupts, and .NET would keep that.
    /// </summary>
    public static void Prepare()
    {
        if (!OperatingSystem.IsLinux())
            return;
        IgnoreHarmless();
        _ = Libc.SetSignal(Interrupt, ByDefault);
        _ = Libc.SetSignal(Terminate, ByDefault);
    }

    /// <summary>
    /// Ignores the <see cref="Harmless"/> signals. Child processes inherit that, unless their start resets these
    /// signals.
    /// </summary>
    public static void IgnoreHarmless()
    {
        foreach (var signal in Harmless)
            _ = Libc.SetSignal(signal, Ignored);
    }
}
