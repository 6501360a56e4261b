using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// A file system that answers only statfs, with figures that a test chooses. Half of its blocks are free, and a quarter
/// is available to users. The messages are those of the kernel's linux/fuse.h.
/// </summary>
internal sealed partial class FuseMount : IDisposable
{
    private const string Device = "/dev/fuse";
    private const int StatFs = 17;
    private const int Init = 26;
    private const int ErrorNotImplemented = 38;
    private const int AnswerHeaderBytes = 16;
    private const int Detach = 2;

    private readonly string _path;
    private readonly SafeFileHandle _device;
    private readonly byte[] _figures = new byte[80];
    private readonly Thread _server;

    private FuseMount(string path, SafeFileHandle device, int transferBytes, int blockBytes, long blocks)
    {
        (_path, _device) = (path, device);
        MemoryMarshal.Write(_figures, blocks);
        MemoryMarshal.Write(_figures.AsSpan(8), blocks / 2);
        MemoryMarshal.Write(_figures.AsSpan(16), blocks / 4);
        MemoryMarshal.Write(_figures.AsSpan(40), transferBytes);
        MemoryMarshal.Write(_figures.AsSpan(48), blockBytes);
        _server = new Thread(Serve) { IsBackground = true };
        _server.Start();
    }

    /// <summary>Null if this process may not mount a file system.</summary>
    public static FuseMount? TryMount(string path, int transferBytes, int blockBytes, long blocks)
    {
        SafeFileHandle device;
        try
        {
            device = File.OpenHandle(Device, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        var options = string.Create(
            CultureInfo.InvariantCulture,
            $"fd={device.DangerousGetHandle()},rootmode=40000,user_id=0,group_id=0"
        );
        if (Mount("test", path, "fuse", 0, options) == 0)
            return new FuseMount(path, device, transferBytes, blockBytes, blocks);
        device.Dispose();
        return null;
    }

    public void Dispose()
    {
        Unmount(_path, Detach).Should().Be(0);
        _server.Join(TimeSpan.FromSeconds(30));
        _device.Dispose();
    }

    private void Serve()
    {
        var request = new byte[64 << 10];
        while (Read(_device, request, request.Length) > 0)
        {
            byte[] body = MemoryMarshal.Read<int>(request.AsSpan(4)) switch
            {
                // The reply to FUSE_INIT names protocol version 7.8, and no features.
                Init => [7, 0, 0, 0, 8, .. new byte[19]],
                StatFs => _figures,
                _ => [],
            };
            byte[] answer = [.. request.AsSpan(0, AnswerHeaderBytes), .. body];
            MemoryMarshal.Write(answer, answer.Length);
            MemoryMarshal.Write(answer.AsSpan(4), body.Length == 0 ? -ErrorNotImplemented : 0);
            _ = Write(_device, answer, answer.Length);
        }
    }

    [LibraryImport("libc", EntryPoint = "mount", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Mount(string source, string path, string type, nuint flags, string options);

    [LibraryImport("libc", EntryPoint = "umount2", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Unmount(string path, int flags);

    [LibraryImport("libc", EntryPoint = "read")]
    private static partial nint Read(SafeFileHandle file, [Out] byte[] bytes, nint length);

    [LibraryImport("libc", EntryPoint = "write")]
    private static partial nint Write(SafeFileHandle file, [In] byte[] bytes, nint length);
}
