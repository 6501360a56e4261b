using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.InteropServices;

namespace KvStore.RocksDb;

/// <summary>
/// Finds the RocksDB library: beside this assembly (ADR 0019), or else the system's. Only -dev packages have an
/// unversioned file name, so it tries each version with the required C API (9.4 and later).
/// </summary>
public static class RocksLibrary
{
    /// <summary>
    /// The library name in the P/Invoke declarations. It is resolved here; no file with this name is opened.
    /// </summary>
    internal const string Name = "rocksdb";

    /// <summary>This required function is new in RocksDB 9.4, whose C API cannot report a version.</summary>
    private const string NewestFunction = nameof(RocksDbNative.rocksdb_writebatch_create_with_params);

    private static readonly Lazy<Loaded> _library = new(Load, LazyThreadSafetyMode.ExecutionAndPublication);

    /// <summary>The path of the bundled library, or the name of the system's. Loads the library if necessary.</summary>
    public static string LoadedName => _library.Value.Name;

    /// <summary>
    /// Loads the library. A program calls this before it touches a directory. A failure is one line for the operator,
    /// with the reason and the remedy.
    /// </summary>
    public static bool TryLoad([NotNullWhen(false)] out string? failure)
    {
        try
        {
            _ = _library.Value;
            failure = null;
            return true;
        }
        catch (DllNotFoundException unusable)
        {
            failure = unusable.Message;
            return false;
        }
    }

    /// <summary>Whether the library has a function that the oldest supported version lacks.</summary>
    internal static bool Has(string function) => NativeLibrary.TryGetExport(_library.Value.Handle, function, out _);

    internal static nint Resolve(string name, Assembly assembly, DllImportSearchPath? path) =>
        name == Name ? _library.Value.Handle : 0;

    internal static string Bundled =>
        Path.Combine(AppContext.BaseDirectory, OperatingSystem.IsMacOS() ? "librocksdb.dylib" : "librocksdb.so");

    /// <summary>
    /// The library's path in a .NET tool package, which has one library for each processor architecture.
    /// </summary>
    private static string BundledWithTool =>
        Path.Combine(AppContext.BaseDirectory, $"librocksdb-{RuntimeInformation.ProcessArchitecture}.so");

    /// <summary>The library's file names in operating system packages.</summary>
    internal static IEnumerable<string> Candidates(bool macOs)
    {
        yield return macOs ? "librocksdb.dylib" : "librocksdb.so";
        foreach (var (major, minorMax) in new[] { (9, 11), (10, 20), (11, 20) })
        {
            for (var minor = minorMax; minor >= (major == 9 ? 4 : 0); minor--)
                yield return Versioned(macOs, $"{major}.{minor}");
        }

        foreach (var major in new[] { "11", "10", "9" })
            yield return Versioned(macOs, major);
    }

    private static string Versioned(bool macOs, string version) =>
        macOs ? $"librocksdb.{version}.dylib" : $"librocksdb.so.{version}";

    private static Loaded Load()
    {
        var bundled = File.Exists(BundledWithTool) ? BundledWithTool : Bundled;
        if (IsTruncated(bundled))
            throw Failure([$"{bundled}: the file is incomplete"]);

        CppRuntime.ShareIfLoaded();
        var reasons = new List<string>();
        foreach (var candidate in Candidates(OperatingSystem.IsMacOS()).Prepend(bundled))
        {
            var handle = candidate == bundled ? OpenBundled(candidate, reasons) : OpenByName(candidate);
            if (handle == 0)
                continue;
            if (NativeLibrary.TryGetExport(handle, NewestFunction, out _))
                return new Loaded(candidate, handle);
            reasons.Add($"{candidate}: older than 9.4");
            NativeLibrary.Free(handle);
        }

        throw Failure(reasons);
    }

    /// <summary>
    /// Whether a 64-bit ELF file ends before its section headers, which come last (elf(5)). The loader would not
    /// refuse such an interrupted copy, but end the process with SIGBUS.
    /// </summary>
    private static bool IsTruncated(string path)
    {
        const int SectionHeadersField = 0x28; // e_shoff
        try
        {
            using var file = File.OpenRead(path);
            Span<byte> header = stackalloc byte[SectionHeadersField + sizeof(long)];
            file.ReadExactly(header);
            var sectionHeadersOffset = BitConverter.ToInt64(header[SectionHeadersField..]);
            return header.StartsWith("\u007fELF\u0002"u8) && file.Length < sectionHeadersOffset;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            // The loader will report the reason.
            return false;
        }
    }

    /// <summary>Returns the library's handle, or else zero after adding the loader's reason to the list.</summary>
    private static nint OpenBundled(string path, List<string> reasons)
    {
        try
        {
            return NativeLibrary.Load(path);
        }
        catch (Exception refused) when (refused is DllNotFoundException or BadImageFormatException)
        {
            // The runtime's advice for programmers comes first. The last line is the text of dlerror(3).
            reasons.Add(refused.Message.TrimEnd().Split('\n')[^1]);
            return 0;
        }
    }

    private static nint OpenByName(string name) =>
        NativeLibrary.TryLoad(name, typeof(RocksLibrary).Assembly, null, out var handle) ? handle : 0;

    private static DllNotFoundException Failure(List<string> reasons) =>
        new(
            $"cannot load RocksDB ({string.Join("; ", reasons)}); "
                + $"copy {Path.GetFileName(Bundled)} from KvStore's release for this kind of machine "
                + $"into {AppContext.BaseDirectory}, or install the system's RocksDB 9.4 or later"
        );

    private sealed record Loaded(string Name, nint Handle);
}
