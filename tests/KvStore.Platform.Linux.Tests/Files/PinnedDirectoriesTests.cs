using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

public sealed class PinnedDirectoriesTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void NextRun_GetsTheSameDescriptor_UnlessAnotherDirectoryHasTheName()
    {
        var directory = Directory.CreateDirectory(_folder.Combine("data")).FullName;
        var first = Pin(directory);

        Pin(directory).Should().Be(first);
        Directory.Move(directory, _folder.Combine("moved"));
        Directory.CreateDirectory(directory);

        PinnedDirectories.WithNames(Pin(directory)).Should().EndWith("/data");
        PinnedDirectories.WithNames(first).Should().EndWith("/moved");
    }

    private static string Pin(string directory)
    {
        var pins = new PinnedDirectories();
        pins.Pin(directory);
        return pins.Resolve(directory);
    }
}
