namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// A new member syncs every ancestor of its data directory. Some ancestors are on file systems that do not support a
/// sync.
/// </summary>
public sealed class DirectorySyncTests
{
    [Fact]
    public void SyncDirectory_OnAFileSystemWithoutIt_SaysSo() =>
        Invoking(() => new OsFileSystem().SyncDirectory("/proc"))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotSupported);
}
