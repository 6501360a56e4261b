using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>Translates the errors of the system and of .NET into <see cref="StorageException"/>.</summary>
public static class StorageErrors
{
    /// <summary>
    /// The error numbers for a lack of rights, memory or descriptors. They say nothing about the data.
    /// </summary>
    public static ReadOnlySpan<int> Lacks =>
        [Libc.ErrorAccess, Libc.ErrorNotPermitted, Libc.ErrorNoMemory, Libc.ErrorProcessFiles, Libc.ErrorSystemFiles];

    internal static StorageException Locked(string path) =>
        new(StorageFailure.Locked, $"another process holds the lock {PinnedDirectories.WithNames(path)}");

    internal static StorageException OfLastCall(string act, string path) =>
        OfNumber(Marshal.GetLastPInvokeError(), act, path);

    internal static StorageException OfNumber(int error, string act, string path)
    {
        var message = $"{act} {path}: {Marshal.GetPInvokeErrorMessage(error)} (errno {error})";
        return new StorageException(FailureOf(error), PinnedDirectories.WithNames(message));
    }

    /// <summary>Translates a .NET exception; null unless it is a disk error.</summary>
    public static StorageException? Of(Exception exception, string act, string path)
    {
        // .NET throws this if a file has reached the size limit of the file system or the process.
        if (exception is ArgumentOutOfRangeException { ParamName: "value" })
            return OfNumber(Libc.ErrorFileTooLarge, act, path);
        StorageFailure? failure = exception switch
        {
            FileNotFoundException or DirectoryNotFoundException => StorageFailure.NotFound,
            UnauthorizedAccessException => StorageFailure.PermissionDenied,
            // .NET reports any failure of lseek as a file that does not support seeking.
            NotSupportedException => StorageFailure.Unexplained,
            // On Unix, the HResult of an I/O error is the error number.
            IOException => FailureOf(exception.HResult),
            _ => null,
        };
        return failure is { } known
            ? new StorageException(known, PinnedDirectories.WithNames($"{act} {path}: {exception.Message}"), exception)
            : null;
    }

    /// <summary>The kind of failure that an error number (errno) stands for.</summary>
    public static StorageFailure FailureOf(int error) =>
        error switch
        {
            Libc.ErrorNoSpace or Libc.ErrorQuota => StorageFailure.NoSpace,
            Libc.ErrorAccess or Libc.ErrorNotPermitted => StorageFailure.PermissionDenied,
            Libc.ErrorNoMemory => StorageFailure.NoMemory,
            Libc.ErrorProcessFiles or Libc.ErrorSystemFiles => StorageFailure.TooManyFiles,
            Libc.ErrorInvalid or Libc.ErrorNotSupported => StorageFailure.NotSupported,
            _ => StorageFailure.Io,
        };
}
