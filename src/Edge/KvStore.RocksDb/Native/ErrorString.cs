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
        throw new StorageException(
            failure == StorageFailure.NotFound ? notFoundMeans : failure,
            "rocksdb: " + PinnedDirectories.WithNames(text)
        );
    }

    /// <summary>
    /// The C API has no error codes, only the text of Status::ToString: "&lt;code&gt;: [&lt;subcode&gt;:
    /// ]&lt;context&gt;: &lt;strerror&gt;" (util/status.cc, env/io_posix.cc). A full disk and a held lock are checked
    /// before corruption, because a full disk can also be reported as corruption.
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
        if (Has(text, "Permission denied") || Has(text, "Read-only file system"))
            return StorageFailure.PermissionDenied;
        if (Has(text, "Too many open files"))
            return StorageFailure.TooManyFiles;
        if (text.StartsWith("Corruption:", StringComparison.Ordinal))
            return StorageFailure.Corrupt;
        if (text.StartsWith("NotFound:", StringComparison.Ordinal) || Has(text, "No such file or directory"))
            return StorageFailure.NotFound;
        return StorageFailure.Io;
    }

    private static bool Has(string text, string part) => text.Contains(part, StringComparison.Ordinal);
}
