using KvStore.Platform;

namespace KvStore.Testing;

/// <summary>
/// The behaviour that every <see cref="IFileSystem"/> promises to a process that does not crash. Run on the real and on
/// the simulated disk, so that results from the simulated disk hold for the real disk.
/// </summary>
public abstract class FileSystemContract
{
    protected abstract IFileSystem FileSystem { get; }

    /// <summary>An existing, empty directory.</summary>
    protected abstract string Root { get; }

    private string Path(string name) => $"{Root}/{name}";

    [Fact]
    public void Open_MissingFile_NotFound() =>
        Invoking(() => FileSystem.Open(Path("none")))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotFound);

    [Fact]
    public void Create_ExistingFile_ReplacedByEmptyOne()
    {
        using (var first = FileSystem.Create(Path("a")))
            first.WriteAt(0, "old"u8);
        using var second = FileSystem.Create(Path("a"));
        second.Length.Should().Be(0);
        FileSystem.List(Root).Should().Equal(["a"]);
    }

    [Fact]
    public void WriteAt_BeyondTheEnd_GapIsZero()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(3, "xy"u8);
        file.Length.Should().Be(5);
        ReadAll(file).Should().Equal([0, 0, 0, (byte)'x', (byte)'y']);
    }

    [Fact]
    public void ReadAt_PastTheEnd_GivesLessOrNothing()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abc"u8);
        var buffer = new byte[8];
        file.ReadAt(1, buffer).Should().Be(2);
        file.ReadAt(3, buffer).Should().Be(0);
        file.ReadAt(100, buffer).Should().Be(0);
    }

    [Fact]
    public void WriteAt_SecondHandle_SeesTheSameBytes()
    {
        using var first = FileSystem.Create(Path("a"));
        using var second = FileSystem.Open(Path("a"));
        first.WriteAt(0, "abc"u8);
        ReadAll(second).Should().Equal("abc"u8.ToArray());
    }

    [Fact]
    public void Preallocate_LongerThanFile_AddsZerosAndKeepsContent()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abc"u8);
        file.Preallocate(9000);
        file.Length.Should().Be(9000);
        var content = ReadAll(file);
        content[..3].Should().Equal("abc"u8.ToArray());
        content[3..].Should().OnlyContain(b => b == 0);
    }

    [Fact]
    public void Preallocate_ShorterThanFile_ChangesNothing()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abc"u8);
        file.Preallocate(1);
        ReadAll(file).Should().Equal("abc"u8.ToArray());
    }

    [Fact]
    public void Truncate_ThenPreallocate_OldBytesAreGone()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abcdef"u8);
        file.Truncate(2);
        file.Preallocate(6);
        ReadAll(file).Should().Equal([(byte)'a', (byte)'b', 0, 0, 0, 0]);
    }

    [Fact]
    public void Sync_AnyFile_ContentUnchanged()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abc"u8);
        file.Sync();
        FileSystem.SyncDirectory(Root);
        ReadAll(file).Should().Equal("abc"u8.ToArray());
    }

    [Fact]
    public void Rename_OverExistingFile_TakesItsPlaceAndHandleStaysValid()
    {
        using var old = FileSystem.Create(Path("b"));
        old.WriteAt(0, "old"u8);
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "new"u8);
        FileSystem.Rename(Path("a"), Path("b"));
        file.WriteAt(3, "er"u8);
        using var renamed = FileSystem.Open(Path("b"));
        ReadAll(renamed).Should().Equal("newer"u8.ToArray());
        FileSystem.List(Root).Should().Equal(["b"]);
    }

    [Fact]
    public void Rename_Directory_TakesItsContentAlong()
    {
        FileSystem.CreateDirectory(Path("d"));
        FileSystem.Create(Path("d/a")).Dispose();
        FileSystem.Rename(Path("d"), Path("e"));
        FileSystem.List(Path("e")).Should().Equal(["a"]);
        FileSystem.Exists(Path("d")).Should().BeFalse();
    }

    [Fact]
    public void Rename_MissingFile_NotFound() =>
        Invoking(() => FileSystem.Rename(Path("a"), Path("b")))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NotFound);

    [Fact]
    public void Delete_OpenFile_NameIsGoneAndHandleStaysReadable()
    {
        using var file = FileSystem.Create(Path("a"));
        file.WriteAt(0, "abc"u8);
        FileSystem.Delete(Path("a"));
        FileSystem.Exists(Path("a")).Should().BeFalse();
        ReadAll(file).Should().Equal("abc"u8.ToArray());
    }

    [Fact]
    public void Delete_MissingFile_NothingHappens() => FileSystem.Delete(Path("none"));

    [Fact]
    public void List_SeveralNames_OrdinalOrder()
    {
        foreach (var name in new[] { "b", "A", "a", "10", "9" })
            FileSystem.Create(Path(name)).Dispose();
        FileSystem.CreateDirectory(Path("Z"));
        FileSystem.List(Root).Should().Equal(["10", "9", "A", "Z", "a", "b"]);
    }

    [Fact]
    public void List_MissingDirectory_Empty() => FileSystem.List(Path("none")).Should().BeEmpty();

    [Fact]
    public void CreateDirectory_Nested_AllExist()
    {
        FileSystem.CreateDirectory(Path("x/y/z"));
        FileSystem.CreateDirectory(Path("x/y/z"));
        FileSystem.Exists(Path("x/y/z")).Should().BeTrue();
        FileSystem.List(Path("x")).Should().Equal(["y"]);
    }

    [Fact]
    public void DeleteDirectory_WithContent_AllIsGone()
    {
        FileSystem.CreateDirectory(Path("x/y"));
        FileSystem.Create(Path("x/y/a")).Dispose();
        FileSystem.DeleteDirectory(Path("x"));
        FileSystem.Exists(Path("x")).Should().BeFalse();
        FileSystem.DeleteDirectory(Path("x"));
    }

    [Fact]
    public void SyncDirectory_Missing_IsAFailure() =>
        Invoking(() => FileSystem.SyncDirectory(Path("none"))).Should().ThrowExactly<StorageException>();

    // D12: a second process cannot use the same data directory.
    [Fact]
    public void Lock_HeldTwice_SecondIsRefusedUntilReleased()
    {
        var held = FileSystem.Lock(Path("LOCK"));
        Invoking(() => FileSystem.Lock(Path("LOCK")))
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.Locked);
        held.Dispose();
        FileSystem.Lock(Path("LOCK")).Dispose();
    }

    private static byte[] ReadAll(IFile file)
    {
        var content = new byte[file.Length];
        file.ReadAt(0, content).Should().Be(content.Length);
        return content;
    }
}
