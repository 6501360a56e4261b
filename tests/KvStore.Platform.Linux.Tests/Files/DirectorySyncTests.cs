namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// A new member syncs every directory above its data; some of them lie on file systems that have nothing to sync.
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
