namespace KvStore.Archive.Stores;

/// <summary>
/// The bytes of an upload. It reports each piece that is read, so that a slow upload is not taken for one that hangs.
/// In a derived class, all reads of <see cref="MemoryStream"/> end in the one method below.
/// </summary>
internal sealed class ProgressStream(ArraySegment<byte> bytes, Action onProgress)
    : MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false)
{
    public override int Read(byte[] buffer, int offset, int count)
    {
        onProgress();
        return base.Read(buffer, offset, count);
    }
}
