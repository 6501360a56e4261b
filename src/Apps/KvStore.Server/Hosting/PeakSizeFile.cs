using System.Globalization;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Keeps the peak of <see cref="Api.ReportedSize"/> over a restart, which a failing health probe often causes during
/// NOSPACE. The file lies in the store's directory, so an offline defragmentation or a restore drops it. Without the
/// file, the member only reports a smaller size. One thread at a time.
/// </summary>
internal sealed class PeakSizeFile(ServerParts parts, KvNode node, long savedBytes)
{
    private const int FileBytesMax = 32;

    private long _savedBytes = savedBytes;
    private Task _saving = Task.CompletedTask;

    /// <summary>Returns zero if the file is missing or damaged.</summary>
    public static long Read(ServerParts parts, KvNode node)
    {
        var path = PathOf(parts, node);
        try
        {
            var text = File.Exists(path) ? SmallFiles.ReadText(path, FileBytesMax) : "";
            return long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var bytes) ? bytes : 0;
        }
        catch (IOException)
        {
            return 0;
        }
    }

    /// <summary>Saves a changed peak on another thread, because the disk may hang.</summary>
    public void OnTick(long peakBytes)
    {
        if (peakBytes == _savedBytes || !_saving.IsCompleted)
            return;
        _savedBytes = peakBytes;
        _saving = Task.Run(Save);
    }

    private static string PathOf(ServerParts parts, KvNode node) => parts.Pins.Resolve(node.StorePath + "/peak-size");

    private void Save()
    {
        var path = PathOf(parts, node);
        var text = _savedBytes.ToString(CultureInfo.InvariantCulture);
        try
        {
            if (_savedBytes == 0)
                File.Delete(path);
            else
                SmallFiles.Replace(path, text, SmallFiles.Private, owner: null);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or StorageException)
        {
            var error = PinnedDirectories.WithNames(failed.Message);
            parts.Logger.Warn("failed to save the peak size of the database", ("error", error));
        }
    }
}
