using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Linux's futex(2) for words that only this process uses. The C library has no function for it, so this is the plain
/// system call.
/// </summary>
internal static class Futex
{
    private const int PrivateWait = 0 | PrivateFlag;
    private const int PrivateWake = 1 | PrivateFlag;
    private const int PrivateFlag = 128;

    private static readonly nint _number = NumberOn(RuntimeInformation.ProcessArchitecture);

    /// <summary>
    /// Waits until it is woken. Returns at once if the word is not <paramref name="value"/>, and sometimes without a
    /// reason, so callers must check again.
    /// </summary>
    public static void WaitWhile(nint address, int value) =>
        Libc.SystemCall(_number, address, PrivateWait, value, 0, 0, 0);

    /// <summary>
    /// Like <see cref="WaitWhile(nint, int)"/>, with a positive timeout. <paramref name="memory"/> is two pinned
    /// numbers, which the kernel reads as struct timespec while the thread sleeps.
    /// </summary>
    public static void WaitWhile(nint address, int value, TimeSpan longest, nint[] memory)
    {
        memory[0] = (nint)(longest.Ticks / TimeSpan.TicksPerSecond);
        memory[1] = (nint)(longest.Ticks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick);
        Libc.SystemCall(_number, address, PrivateWait, value, Marshal.UnsafeAddrOfPinnedArrayElement(memory, 0), 0, 0);
    }

    public static void WakeOne(nint address) => Libc.SystemCall(_number, address, PrivateWake, 1, 0, 0, 0);

    private static nint NumberOn(Architecture architecture) =>
        architecture switch
        {
            Architecture.X64 => 202,
            Architecture.Arm64 or Architecture.RiscV64 or Architecture.LoongArch64 => 98,
            Architecture.Arm => 240,
            Architecture.Ppc64le => 221,
            Architecture.S390x => 238,
            _ => throw new PlatformNotSupportedException(
                $"the system call number of futex(2) is unknown for {architecture}"
            ),
        };
}
