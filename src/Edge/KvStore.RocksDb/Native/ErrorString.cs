using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>Turns an <c>errptr</c> into a StorageException. Only this type frees these strings.</summary>
internal static class ErrorString
{
    public static void ThrowIfSet(nint error, StorageFailure notFoundMeans = StorageFailure.NotFound)
    {
        if (error != 0)
            Throw(error, notFoundMeans);
    }

    /// <summary>Throws the first error of a call that has one for each key, and frees all of them.</summary>
    public static void ThrowIfAnySet(ReadOnlySpan<nint> errors)
    {
        var first = errors.IndexOfAnyExcept(0);
        if (first < 0)
            return;
        foreach (var later in errors[(first + 1)..])
            Discard(later);
        ThrowIfSet(errors[first]);
    }

    public static void Discard(nint error) => RocksDbNative.rocksdb_free(error);

    /// <summary>True if link(2) has failed, for whatever reason (env/fs_posix.cc).</summary>
    public static bool IsOfHardLink(StorageException failed) => Has(failed.Message, "while link file to");

    /// <summary>True if a database that is opened for reading lacks a column family (db/db_impl).</summary>
    public static bool IsOfMissingFamily(StorageException failed) => Has(failed.Message, "Column family not found");

    /// <summary>True for EINVAL, with which a file system refuses direct reads (open(2)).</summary>
    public static bool IsOfInvalidArgument(StorageException failed) => Has(failed.Message, "Invalid argument");

    /// <summary>
    /// True if a write has failed because a merge could not read its input. RocksDB then refuses all writes with that
    /// merge's error (db/error_handler.cc).
    /// </summary>
    public static bool IsOfUnreadableTable(StorageException failed) =>
        failed.Failure == StorageFailure.Corrupt || (failed.MayBeDamage && Has(failed.Message, "While pread"));

    [DoesNotReturn]
    private static void Throw(nint error, StorageFailure notFoundMeans)
    {
        var text = Marshal.PtrToStringUTF8(error) ?? "";
        RocksDbNative.rocksdb_free(error);
        var failure = Classify(text);
        if (failure == StorageFailure.Corrupt)
            EvictNamedTable(text);
        throw new StorageException(
            failure == StorageFailure.NotFound ? notFoundMeans : failure,
            "rocksdb: " + PinnedDirectories.WithNames(text)
        );
    }

    /// <summary>
    /// Only the page cache's copy of a table may be bad, which the scrub's direct reads never see. So the next read
    /// must go to the disk. A failed check names its table as " in PATH" (table/format.cc,
    /// block_based/reader_common.cc).
    /// </summary>
    private static void EvictNamedTable(string text)
    {
        const string Before = " in ";
        const string Extension = ".sst";
        var end = text.IndexOf(Extension, StringComparison.Ordinal);
        var start = end < 0 ? -1 : text.LastIndexOf(Before, end, StringComparison.Ordinal);
        if (start < 0)
            return;
        try
        {
            PageCache.Evict(text[(start + Before.Length)..(end + Extension.Length)]);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            // The caller must get RocksDB's error, not this one.
        }
    }

    /// <summary>
    /// The C API has no error codes, only the text of Status::ToString: "&lt;code&gt;: [&lt;subcode&gt;:
    /// ]&lt;context&gt;: &lt;strerror&gt;" (util/status.cc, env/io_posix.cc). Corruption is checked late, because
    /// RocksDB also reports a file that it could not open or measure as corruption, with the cause at the end.
    /// </summary>
    internal static StorageFailure Classify(string text)
    {
        if (
            Has(text, "No space left on device")
            || Has(text, "Disk quota exceeded")
            || Has(text, "Space limit reached")
        )
            return StorageFailure.NoSpace;
        if (Has(text, "lock hold by current process") || Has(text, "While lock file"))
            return StorageFailure.Locked;
        if (Has(text, "Read-only file system"))
            return StorageFailure.PermissionDenied;
        foreach (var error in StorageErrors.Lacks)
        {
            // A failed access(2) is reported by its number (FileExists in env/fs_posix.cc).
            if (Has(text, Marshal.GetPInvokeErrorMessage(error)) || Has(text, $"Unexpected error({error})"))
                return StorageErrors.FailureOf(error);
        }

        // RocksDB says this after any failed stat of its directory, and after any failed trial opening of CURRENT that
        // succeeds when it is repeated (CreateDirIfMissing in env/fs_posix.cc, Recover in db/db_impl/db_impl_open.cc).
        if (Has(text, "exists but is not a directory") || Has(text, "Direct I/O is not supported"))
            return StorageFailure.Unexplained;
        // RocksDB calls it corruption if it cannot open a table, whatever the cause (db/version_set.cc).
        if (Has(text, "Input/output error") || Has(text, "Stale file handle"))
            return StorageFailure.Io;
        if (text.StartsWith("Corruption:", StringComparison.Ordinal))
            return StorageFailure.Corrupt;
        if (text.StartsWith("NotFound:", StringComparison.Ordinal) || Has(text, "No such file or directory"))
            return StorageFailure.NotFound;
        return StorageFailure.Io;
    }

    private static bool Has(string text, string part) => text.Contains(part, StringComparison.Ordinal);
}
