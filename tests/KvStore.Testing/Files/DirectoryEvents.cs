using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Testing;

/// <summary>
/// Notes what any process does in one directory, by inotify. Linux reports no syncs, but a directory must be opened to
/// be synced, and that is reported as "open .".
/// </summary>
public sealed class DirectoryEvents : IDisposable
{
    private const int NonBlockingCloseOnExec = 0x800 | 0x80000;
    private const uint Opened = 0x20;
    private const uint MovedTo = 0x80;
    private const uint Deleted = 0x200;

    // struct inotify_event: watch, mask, cookie and the length of the name that follows.
    private const int HeadBytes = 16;

    private readonly SafeFileHandle _events = new(Init(NonBlockingCloseOnExec), ownsHandle: true);

    public DirectoryEvents(string directory) =>
        AddWatch(_events, Encoding.UTF8.GetBytes(directory + '\0'), Opened | MovedTo | Deleted).Should().BePositive();

    /// <summary>
    /// Returns the inotify events since the last call, such as "open ." (the directory was opened), "rename to a" and
    /// "delete b". The opening of a file is not reported.
    /// </summary>
    public List<string> Take()
    {
        var buffer = new byte[64 * 1024];
        var taken = new List<string>();
        for (var rest = buffer.AsSpan(0, (int)Math.Max(Read(_events, buffer, buffer.Length), 0)); !rest.IsEmpty; )
        {
            var mask = BitConverter.ToUInt32(rest[4..]);
            var length = BitConverter.ToInt32(rest[12..]);
            var name = Encoding.UTF8.GetString(rest.Slice(HeadBytes, length)).TrimEnd('\0');
            if ((mask & Opened) == 0)
                taken.Add(((mask & MovedTo) != 0 ? "rename to " : "delete ") + name);
            else if (length == 0)
                taken.Add("open .");
            rest = rest[(HeadBytes + length)..];
        }

        return taken;
    }

    public void Dispose() => _events.Dispose();

    [DllImport("libc", EntryPoint = "inotify_init1")]
    private static extern int Init(int flags);

    [DllImport("libc", EntryPoint = "inotify_add_watch")]
    private static extern int AddWatch(SafeFileHandle events, byte[] path, uint mask);

    [DllImport("libc", EntryPoint = "read")]
    private static extern nint Read(SafeFileHandle events, [Out] byte[] buffer, nint length);
}
