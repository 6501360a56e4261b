namespace KvStore.Ctl;

/// <summary>The memory and the temporary files of commands that sort or count more keys than fit into memory.</summary>
internal sealed record SortSpace
{
    /// <summary>A few of the largest pages, with their buffers and parsed pairs, take about half of this.</summary>
    private const long AmpleMemoryBytes = 512 << 20;

    /// <summary>Whether kvctl's heap is too small for large pages, as in a container with a low memory limit.</summary>
    public bool IsMemoryScarce { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes < AmpleMemoryBytes;

    /// <summary>The memory of one sort. A few of them leave kvctl room within 128 MiB.</summary>
    public long RunBytes { get; init; } = 8 << 20;

    /// <summary>Creates an empty file that only its owner can read, and that has no name.</summary>
    public Func<Stream> CreateFile { get; init; } = CreateUnderTempPath;

    /// <summary>
    /// .NET throws ArgumentOutOfRangeException for EFBIG, when a file reaches the limit of `ulimit -f`.
    /// </summary>
    public static bool IsFileFailure(Exception failed) =>
        failed is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException;

    /// <summary>Closes a temporary file. It does not matter if the rest of its buffer cannot be written.</summary>
    public static void Discard(Stream? file)
    {
        try
        {
            file?.Dispose();
        }
        catch (Exception failed) when (IsFileFailure(failed))
        {
            // The stream has closed its descriptor all the same.
        }
    }

    private static FileStream CreateUnderTempPath()
    {
        var path = Path.GetTempFileName();
        var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete);
        File.Delete(path);
        return file;
    }
}
