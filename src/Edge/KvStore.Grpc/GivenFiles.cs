using System.Collections.Concurrent;

namespace KvStore.Grpc;

/// <summary>
/// Reads the small files that settings name, such as certificates and keys. Programs read such a file several times:
/// to check it, to use it, and to notice its renewal. A pipe, as from the shell's `&lt;(COMMAND)`, delivers its content
/// only once, so that content is kept for the life of the process. Thread-safe.
/// </summary>
internal static class GivenFiles
{
    /// <summary>A pipe may be endless. This limit is about 70 times the size of a system's bundle of CAs.</summary>
    private const int PipeBytesMax = 16 << 20;

    private static readonly ConcurrentDictionary<string, Lazy<byte[]>> _pipes = new(StringComparer.Ordinal);

    /// <summary>Returns a <see cref="FileStream"/>, or for a pipe a stream of its kept content.</summary>
    public static Stream OpenRead(string path)
    {
        path = Path.GetFullPath(path);
        // A named pipe must not be opened again, because that would wait for another writer.
        if (!IsKeptPipe(path))
        {
            var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            if (file.CanSeek)
                return file;
            using (file)
                _ = _pipes.GetOrAdd(path, new Lazy<byte[]>(() => ReadPipe(file))).Value;
        }

        return new MemoryStream(_pipes[path].Value, writable: false);
    }

    /// <summary>Like <see cref="File.ReadAllText(string)"/>.</summary>
    public static string ReadAllText(string path)
    {
        using var reader = new StreamReader(OpenRead(path));
        return reader.ReadToEnd();
    }

    /// <summary>Like <see cref="File.ReadAllBytes"/>.</summary>
    public static byte[] ReadAllBytes(string path)
    {
        using var file = OpenRead(path);
        using var content = new MemoryStream();
        file.CopyTo(content);
        return content.ToArray();
    }

    /// <summary>Whether the path was read as a pipe, and no file with content has replaced that pipe since.</summary>
    internal static bool IsKeptPipe(string path)
    {
        var file = new FileInfo(path);
        if (!_pipes.ContainsKey(file.FullName))
            return false;
        var target = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true);
        return target is not FileInfo { Exists: true, Length: > 0 };
    }

    private static byte[] ReadPipe(FileStream pipe)
    {
        using var content = new MemoryStream();
        var block = new byte[4096];
        while (pipe.Read(block) is > 0 and var length)
        {
            if (content.Length + length > PipeBytesMax)
                throw new IOException($"the pipe {pipe.Name} delivers more than {PipeBytesMax >> 20} MiB");
            content.Write(block, 0, length);
        }

        return content.ToArray();
    }
}
