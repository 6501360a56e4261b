using System.Runtime.InteropServices;

namespace KvStore.RocksDb;

/// <summary>
/// Makes RocksDB use only one copy of the C++ standard library. The bundled RocksDB has a copy of its own, and .NET's
/// host loads the system's, but privately. The loader would then take the symbols that are marked as unique from the
/// system's copy, and all others from RocksDB's. With that mixture, a C++ stream fails at its first number.
/// </summary>
internal static class CppRuntime
{
    // RTLD_LAZY, RTLD_NOLOAD and RTLD_GLOBAL of dlopen(3).
    private const int Lazy = 0x1;
    private const int OnlyIfLoaded = 0x4;
    private const int Global = 0x100;

    /// <summary>
    /// Gives the system's copy precedence in all libraries that are loaded later. A native program has not loaded it,
    /// so there RocksDB uses only its own.
    /// </summary>
    public static unsafe void ShareIfLoaded()
    {
        if (!OperatingSystem.IsLinux())
            return;
        // The library that has this function differs between systems, but every .NET program has loaded it.
        var dlopen = NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "dlopen");
        var open = (delegate* unmanaged<byte*, int, nint>)dlopen;
        fixed (byte* name = "libstdc++.so.6\0"u8)
            _ = open(name, Lazy | OnlyIfLoaded | Global);
    }
}
