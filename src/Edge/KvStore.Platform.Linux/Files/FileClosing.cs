using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>Gets the result of close(2), which .NET discards.</summary>
internal static class FileClosing
{
    private const int DuplicateCloseOnExec = 1030; // F_DUPFD_CLOEXEC

    [UnmanagedFunctionPointer(CallingConvention.Cdecl, SetLastError = true)]
    private delegate int CloseFunction(int descriptor);

    /// <summary>
    /// The function that .NET's own files use. Outside a native program, DllImport would bypass a preloaded library
    /// that serves these files.
    /// </summary>
    private static CloseFunction Close =>
        field ??= Marshal.GetDelegateForFunctionPointer<CloseFunction>(
            NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "close")
        );

    /// <summary>
    /// Closes a duplicate of a descriptor, and returns the error number, or 0. Linux asks the file system to flush the
    /// file at each close, not only at the last one. The descriptor stays open, and keeps its flock.
    /// </summary>
    public static int CloseDuplicate(SafeFileHandle file)
    {
        if (!OperatingSystem.IsLinux())
            return 0;
        var duplicate = Libc.Control(file, DuplicateCloseOnExec, 0);
        return duplicate >= 0 && Close(duplicate) == 0 ? 0 : Marshal.GetLastPInvokeError();
    }
}
