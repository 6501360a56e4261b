using KvStore.Platform.Linux;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Ctl;

/// <summary>Writes to a pipe, a device or a descriptor that the user has named in place of a file.</summary>
internal static class NamedStream
{
    /// <summary>
    /// Opens the path, and runs <paramref name="write"/>. A pipe without a reader blocks its writer's thread, so a
    /// cancellation abandons that thread.
    /// </summary>
    public static Task<T> WriteAsync<T>(string path, Func<Stream, Task<T>> write, CancellationToken stopping)
    {
        return Task.Run(OpenAndWriteAsync, stopping).WaitAsync(stopping);

        async Task<T> OpenAndWriteAsync()
        {
            await using var stream = Open(path);
            var result = await write(stream);
            Finish(stream, path);
            return result;
        }
    }

    /// <summary>Syncs a complete stream from <see cref="Open"/>, and checks its close.</summary>
    public static void Finish(Stream stream, string path)
    {
        if (!OperatingSystem.IsLinux())
            return;
        using var given = OutputFiles.DescriptorOf(path) is { } descriptor
            ? new SafeFileHandle(descriptor, ownsHandle: false)
            : null;
        var handle = given ?? ((FileStream)stream).SafeFileHandle;
        OutputFiles.Sync(handle, path);
        OutputFiles.CheckClose(handle, path);
    }

    /// <summary>Copies a file to the path, and returns its length.</summary>
    public static Task<long> CopyAsync(string file, string path, CancellationToken stopping)
    {
        return WriteAsync(path, CopyToAsync, stopping);

        async Task<long> CopyToAsync(Stream stream)
        {
            await using var source = File.OpenRead(file);
            await source.CopyToAsync(stream, stopping);
            return source.Length;
        }
    }

    /// <summary>Opens a path for which <see cref="OutputFiles.IsStream"/> is true.</summary>
    public static Stream Open(string path)
    {
        if (OutputFiles.DescriptorOf(path) is not { } descriptor)
            return new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        // Use the descriptor itself. Opening its path would lose the position in a file, and fail for a socket.
        return SystemCalls.IsGiven(descriptor)
            ? OutputDescriptor.Open(descriptor, () => throw new IOException($"write {path}: broken pipe"))
            : throw new IOException($"open {path}: bad file descriptor");
    }
}
