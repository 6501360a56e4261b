using System.Globalization;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>A mounted volume that follows a <see cref="VolumeModel"/>. Disposing it discards its data.</summary>
internal sealed class Volume : IDisposable
{
    /// <summary>Unmounting writes the cached data at the volume's speed.</summary>
    private static readonly TimeSpan _unmountLimit = TimeSpan.FromMinutes(1);

    private readonly ChildProcess _script;
    private readonly long _formattedBytes;

    private Volume(ChildProcess script, BlockDevice device)
    {
        _script = script;
        _formattedBytes = device.Traffic().WrittenBytes;
        Device = device;
    }

    public BlockDevice Device { get; }

    /// <summary>The bytes that have reached the device since it was mounted, with the file system's own.</summary>
    public long WrittenBytes => Device.Traffic().WrittenBytes - _formattedBytes;

    public static async Task<Volume> MountAsync(VolumeModel model, string folder)
    {
        int[] limits = [model.Gigabytes, model.MegabytesPerSecond, model.Iops, model.LatencyMicros];
        var words = limits.Select(static limit => limit.ToString(CultureInfo.InvariantCulture));
        var path = Path.Combine(AppContext.BaseDirectory, "Volumes/volume.sh");
        // With setsid, Ctrl-C does not end the device under a mounted file system.
        var script = ChildProcess.Start("setsid", ["bash", path, folder, model.FileSystem, .. words]);
        await Until.TrueAsync(() => script.HasExited || script.Output.EndsWith("mounted\n", StringComparison.Ordinal));
        if (!script.HasExited)
            return new Volume(script, await BlockDevice.OfAsync(folder));
        using (script)
        {
            await script.WaitForExitAsync(_unmountLimit);
            throw new InvalidOperationException(
                $"cannot mount a volume, which needs root, gcc, libfuse3-dev and mkfs.{model.FileSystem}:\n{script.Errors}"
            );
        }
    }

    public void Dispose()
    {
        _script.Input.Close();
        SpinWait.SpinUntil(() => _script.HasExited, _unmountLimit);
        _script.Dispose();
    }
}
