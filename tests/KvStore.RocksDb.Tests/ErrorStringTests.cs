using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class ErrorStringTests
{
    /// <summary>The error texts have the forms of librocksdb 7.8.3 and 11.</summary>
    [Theory]
    [InlineData(
        "IO error: No space left on device: While appending to file: /d/000009.sst: No space left on device",
        StorageFailure.NoSpace
    )]
    [InlineData(
        "IO error: While open a file for appending: /d/000009.sst: Disk quota exceeded",
        StorageFailure.NoSpace
    )]
    [InlineData("IO error: While lock file: /d/LOCK: Resource temporarily unavailable", StorageFailure.Locked)]
    [InlineData(
        "IO error: lock hold by current process, acquire time 1 acquiring thread 2: /d/LOCK: No locks available",
        StorageFailure.Locked
    )]
    [InlineData("IO error: while open a file for lock: /d/LOCK: Permission denied", StorageFailure.PermissionDenied)]
    [InlineData(
        "Corruption: block checksum mismatch: stored = 1, computed = 2, type = 4  in /d/000009.sst offset 0 size 36",
        StorageFailure.Corrupt
    )]
    [InlineData(
        "Corruption: Can't access /000009.sst: IO error: No such file or directory: while stat a file for size: /d/000009.sst: No such file or directory",
        StorageFailure.Corrupt
    )]
    [InlineData(
        "IO error: No such file or directory: While opening a file for sequentially reading: /d/MANIFEST-000005: No such file or directory",
        StorageFailure.NotFound
    )]
    [InlineData(
        "IO error: While open a file for random read: /d/000009.sst: Too many open files",
        StorageFailure.TooManyFiles
    )]
    [InlineData(
        "IO error: While pread offset 0 len 53: /d/000009.sst: Cannot allocate memory",
        StorageFailure.NoMemory
    )]
    [InlineData("IO error: Unexpected error(12) accessing file `/d/CURRENT' ", StorageFailure.NoMemory)]
    [InlineData("IO error: Unexpected error(5) accessing file `/d/CURRENT' ", StorageFailure.Io)]
    [InlineData(
        "Corruption: Can't access /000009.sst: IO error: while stat a file for size: /d/000009.sst: Cannot allocate memory",
        StorageFailure.NoMemory
    )]
    [InlineData(
        "Corruption: IO error: While open a file for random read: /d/000009.sst: Operation not permitted",
        StorageFailure.PermissionDenied
    )]
    [InlineData(
        "Corruption: IO error: While open a file for random read: /d/000009.sst: Too many open files in system",
        StorageFailure.TooManyFiles
    )]
    [InlineData("IO error: `/d' exists but is not a directory", StorageFailure.Unexplained)]
    [InlineData("Invalid argument: Direct I/O is not supported by the specified DB.", StorageFailure.Unexplained)]
    [InlineData("IO error: While fdatasync: /d/000009.sst: Input/output error", StorageFailure.Io)]
    [InlineData("Corruption: IO error: While pread: /d/000009.sst: Input/output error", StorageFailure.Io)]
    [InlineData("Invalid argument: Directory exists", StorageFailure.Io)]
    public void Classify_TextOfTheLibrary_IsTheDoorsFailure(string text, StorageFailure expected) =>
        ErrorString.Classify(text).Should().Be(expected);
}
