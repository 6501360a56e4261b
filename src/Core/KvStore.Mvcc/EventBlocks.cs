using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// Memory for encoded events. Events share large blocks that are never reused. An event in use keeps its block alive,
/// so nothing has to be returned.
/// </summary>
internal sealed class EventBlocks
{
    private readonly int _blockBytes;
    private byte[] _block = [];
    private int _used;

    public EventBlocks(int blockBytes) => _blockBytes = blockBytes;

    public Memory<byte> Take(int length)
    {
        // A large event gets its own array, and the current block stays in use.
        if (length > _blockBytes / 4)
            return LargeArrays.Allocate(length);
        if (_block.Length - _used < length)
        {
            _block = LargeArrays.Allocate(_blockBytes);
            _used = 0;
        }

        var taken = _block.AsMemory(_used, length);
        _used += length;
        return taken;
    }
}
