namespace KvStore.Platform;

/// <summary>
/// A failure of the disk or the store. The code that calls the system translates its errors into this type, once.
/// </summary>
public sealed class StorageException : Exception
{
    public StorageException()
        : this(StorageFailure.Io, "storage failed") { }

    public StorageException(string message)
        : this(StorageFailure.Io, message) { }

    public StorageException(string message, Exception inner)
        : this(StorageFailure.Io, message, inner) { }

    public StorageException(StorageFailure failure, string message, Exception? inner = null)
        : base(message, inner) => Failure = failure;

    public StorageFailure Failure { get; }

    /// <summary>For a failed read: false if the cause says nothing about the data, as a lack of descriptors.</summary>
    public bool MayBeDamage => Failure is StorageFailure.Corrupt or StorageFailure.Io or StorageFailure.NotFound;

    /// <summary>
    /// True if a start or a lane has failed to read the member's store, while its log and its catalog of stores are
    /// sound. If the failure lasts, another member's store can replace the damaged one. A store that is missing as a
    /// whole is not damaged.
    /// </summary>
    public bool IsStoreDamage { get; init; }
}

public enum StorageFailure
{
    /// <summary>The device or the operating system reported an error without a more specific reason.</summary>
    Io = 0,

    NotFound,

    /// <summary>No space is left on the device, or the quota of the file system is used up.</summary>
    NoSpace,

    /// <summary>The data on disk is damaged. The message names the file and the offset.</summary>
    Corrupt,

    /// <summary>Another process holds the lock.</summary>
    Locked,

    PermissionDenied,

    /// <summary>
    /// The file system does not support the call. For example, a read-only image or an automount cannot sync
    /// directories.
    /// </summary>
    NotSupported,

    /// <summary>
    /// This process or the machine has reached its limit of open files. The store is not damaged, and the error ends
    /// when connections close.
    /// </summary>
    TooManyFiles,

    /// <summary>The kernel lacks the memory for the call. The store is not damaged.</summary>
    NoMemory,

    /// <summary>A call that reads no data has failed, and a library has dropped its cause.</summary>
    Unexplained,

    /// <summary>
    /// A read that must not wait for the disk found its data only on disk. Nothing is wrong with the store.
    /// </summary>
    NotInMemory,
}
