using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.TestServer.Tests;

public sealed class MemoryFileSystemTests : FileSystemContract
{
    public MemoryFileSystemTests() => FileSystem.CreateDirectory(Root);

    protected override IFileSystem FileSystem { get; } = new MemoryFileSystem();

    protected override string Root => "/disk";
}

public sealed class MemoryStoresTests : OrderedStoreContract
{
    private int _directories;

    protected override IOrderedStoreProvider Provider { get; } = new MemoryStores();

    protected override string NewDirectory() => $"/disk/{++_directories}";
}
