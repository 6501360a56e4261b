using KvStore.Platform;

namespace KvStore.Ctl;

/// <summary>Adapts a temporary stream to <see cref="IFile"/>. A failed write throws a StorageException.</summary>
internal sealed class TemporaryFile : IFile
{
    private readonly Stream _stream;

    public TemporaryFile(SortSpace space)
    {
        try
        {
            _stream = space.CreateFile();
        }
        catch (Exception failed) when (SortSpace.IsFileFailure(failed))
        {
            throw new StorageException(failed.Message, failed);
        }
    }

    public long Length => _stream.Length;

    public void WriteAt(long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            _stream.Position = offset;
            _stream.Write(bytes);
            _stream.Flush();
        }
        catch (Exception failed) when (SortSpace.IsFileFailure(failed))
        {
            throw new StorageException(failed.Message, failed);
        }
    }

    public int ReadAt(long offset, Span<byte> destination)
    {
        _stream.Position = offset;
        return _stream.ReadAtLeast(destination, destination.Length, throwOnEndOfStream: false);
    }

    public void Truncate(long length) => throw Refused();

    public void Preallocate(long length) => throw Refused();

    public void Sync() => throw Refused();

    public void Dispose() => SortSpace.Discard(_stream);

    private static NotSupportedException Refused() => new("a temporary file is only written and read");
}
