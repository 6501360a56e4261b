using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Runs this program again in the same process, for a setting that the runtime reads before Main. The process keeps its
/// ID, name, arguments and inherited descriptors, so a supervisor notices nothing. Only for Linux.
/// </summary>
public static class ProcessRestart
{
    /// <summary>AT_EXECFN: the path with which the program was started.</summary>
    private const nuint StartedPath = 31;

    /// <summary>Call this before any other work. It returns only if the restart has failed, with the reason.</summary>
    public static string WithVariable(string name, string value)
    {
        byte[] words;
        string program;
        try
        {
            // Main's arguments lack the program's name, and have lost any bytes that are not UTF-8.
            words = File.ReadAllBytes("/proc/self/cmdline");
            program = ProgramPath();
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return failed.Message;
        }

        var pinned = GCHandle.Alloc(words, GCHandleType.Pinned);
        _ = Libc.SetVariable(name, value, overwrite: 1);
        _ = Execute(program, PointersTo(words, pinned.AddrOfPinnedObject()));
        var reason = Marshal.GetLastPInvokeErrorMessage();
        pinned.Free();
        return $"{program}: {reason}";
    }

    /// <summary>A process is named after the path that starts it, so a link such as etcd is used again.</summary>
    private static string ProgramPath()
    {
        var program = Environment.ProcessPath ?? throw new IOException("the program's path is unknown");
        var started = Marshal.PtrToStringUTF8(AuxiliaryValue(StartedPath));
        var link = File.Exists(started)
            ? File.ResolveLinkTarget(Path.GetFullPath(started), returnFinalTarget: true)
            : null;
        return link?.Name == Path.GetFileName(program) ? started! : program;
    }

    /// <summary>The start of each zero-terminated word, and then a null pointer.</summary>
    private static nint[] PointersTo(byte[] words, nint address)
    {
        var pointers = new List<nint>();
        for (var at = 0; at < words.Length; at++)
        {
            if (at == 0 || words[at - 1] == 0)
                pointers.Add(address + at);
        }

        return [.. pointers, 0];
    }

    [DllImport("libc", EntryPoint = "execv", SetLastError = true)]
    private static extern int Execute([MarshalAs(UnmanagedType.LPUTF8Str)] string path, nint[] words);

    [DllImport("libc", EntryPoint = "getauxval")]
    private static extern nint AuxiliaryValue(nuint type);
}
