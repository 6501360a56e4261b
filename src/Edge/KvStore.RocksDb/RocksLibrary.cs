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

    private static readonly Lazy<Loaded> _library = new(Load, LazyThreadSafetyMode.ExecutionAndPublication);

    /// <summary>The path of the bundled library, or the name of the system's. Loads the library if necessary.</summary>
    public static string LoadedName => _library.Value.Name;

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
        foreach (var candidate in Candidates(OperatingSystem.IsMacOS()).Prepend(BundledWithTool).Prepend(Bundled))
        {
            if (NativeLibrary.TryLoad(candidate, typeof(RocksLibrary).Assembly, null, out var handle))
                return new Loaded(candidate, handle);
        }

        throw new DllNotFoundException(
            "librocksdb was not found: copy the one for this kind of machine beside this program, or install version 9.4 or later: "
                + "'apt install librocksdb-dev' (Debian 13), 'dnf install rocksdb' (Fedora), 'apk add rocksdb' (Alpine), 'brew install rocksdb' (macOS)."
        );
    }

    private sealed record Loaded(string Name, nint Handle);
}
