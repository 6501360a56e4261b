using KvStore.Mvcc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Reads one stored pair for the health checks, a different one each time. The key index and recently read pairs are in memory, so reading
/// them would not show that the files are lost. Any thread.
/// </summary>
internal sealed class StoreProbe(IKvNode node)
{
    /// <summary>Neighbouring keys often share a block, which is read from the file as a whole. Skipping some keys reaches another block.</summary>
    private const int KeysPassedMax = 100;

    /// <summary>A longer read means that the disk hangs. Later checks fail at once, or each would block another thread.</summary>
    private static readonly TimeSpan _readMax = TimeSpan.FromSeconds(1);

    private static readonly byte[] _beginning = [0];

    private readonly Lock _lock = new();
    private readonly ByteWriter _pair = new();
    private byte[] _from = _beginning;

    /// <summary>Why the store cannot be read; null when it can.</summary>
    public string? Read()
    {
        if (!_lock.TryEnter(_readMax))
            return "the store does not answer";
        try
        {
            using var view = node.OpenView();
            return view.Current.Value > 0 ? ReadNext(view) : "no data";
        }
        catch (StorageException failed)
        {
            return failed.Message;
        }
        finally
        {
            _lock.Exit();
        }
    }

    private string? ReadNext(MvccView view)
    {
        // A range end of one zero byte means all keys.
        var cursor = view.Seek(_from, [0], Revision.Zero);
        var last = default(KeyVersion?);
        for (var left = Random.Shared.Next(KeysPassedMax); left >= 0; left--)
        {
            if (!cursor.MoveNext())
            {
                _from = _beginning;
                break;
            }

            last = cursor.Version;
            _from = [.. cursor.Key, 0];
        }

        _pair.Release();
        return last is not { } version || view.TryCopyKeyValue(version.Modified, _pair) ? null : "a stored pair is missing";
    }
}
