using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

public static class HardLinks
{
    /// <summary>The number of names that a file has. Null if the system does not tell.</summary>
    public static uint? CountOf(string path)
    {
        if (!OperatingSystem.IsLinux())
            return null;
        var descriptor = Libc.Open(path, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            return null;
        using var file = new SafeFileHandle(descriptor, ownsHandle: true);
        return Libc.FactsOf(file)?.Links;
    }
}
