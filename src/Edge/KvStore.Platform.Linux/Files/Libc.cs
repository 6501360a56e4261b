using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// Functions of the C library that .NET does not offer. They use DllImport: LibraryImport generates unsafe code, which
/// this project forbids, and gains nothing for numbers and paths.
/// </summary>
internal static class Libc
{
    public const int OpenReadOnly = 0;
    public const int OpenReadWrite = 2;
    public const int OpenCreate = 0x40;

    /// <summary>O_CLOEXEC on every Linux architecture that .NET runs on.</summary>
    public const int OpenCloseOnExec = 0x80000;

    /// <summary>AT_FDCWD.</summary>
    public const int CurrentDirectory = -100;

    public const int LockExclusive = 2;
    public const int LockNonBlocking = 4;
    public const int LockRelease = 8;

    public const int AdviseRandom = 1;
    public const int AdviseWillNeed = 3;
    public const int AdviseDontNeed = 4;

    public const int ErrorNotPermitted = 1;
    public const int ErrorNoEntry = 2;
    public const int ErrorInterrupted = 4;
    public const int ErrorTryAgain = 11;
    public const int ErrorNoMemory = 12;
    public const int ErrorAccess = 13;
    public const int ErrorExists = 17;
    public const int ErrorNotDirectory = 20;
    public const int ErrorSystemFiles = 23;
    public const int ErrorProcessFiles = 24;
    public const int ErrorFileTooLarge = 27;
    public const int ErrorNoSpace = 28;
    public const int ErrorNotSupported = 95;
    public const int ErrorInvalid = 22;
    public const int ErrorQuota = 122;

    /// <summary>
    /// struct statx, which is the same on every architecture: its size, and the positions of stx_nlink, stx_dev_major
    /// and stx_dev_minor.
    /// </summary>
    private const int FileFactsBytes = 256;
    private const int LinksAt = 16;
    private const int DeviceMajorAt = 136;
    private const int DeviceMinorAt = 140;
    private const int OfDescriptor = 0x1000;
    private const uint WantLinks = 0x4;

    [DllImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    public static extern int FileDataSync(SafeFileHandle file);

    [DllImport("libc", EntryPoint = "fsync", SetLastError = true)]
    public static extern int FileSync(SafeFileHandle file);

    [DllImport("libc", EntryPoint = "sync_file_range")]
    public static extern int FileSyncRange(SafeFileHandle file, long offset, long length, uint flags);

    /// <summary>Returns the error number as its result, not in errno.</summary>
    [DllImport("libc", EntryPoint = "posix_fallocate")]
    public static extern int FileAllocate(SafeFileHandle file, long offset, long length);

    [DllImport("libc", EntryPoint = "posix_fadvise")]
    public static extern int FileAdvise(SafeFileHandle file, long offset, long length, int advice);

    [DllImport("libc", EntryPoint = "getrusage")]
    public static extern int GetUsage(int who, ref nint usage);

    [DllImport("libc", EntryPoint = "flock", SetLastError = true)]
    public static extern int FileLock(SafeFileHandle file, int operation);

    /// <summary>
    /// Takes a write lock on all bytes for this open file (F_OFD_SETLK), without waiting. The error is in errno.
    /// </summary>
    public static bool TryLockContents(SafeFileHandle file)
    {
        const int SetOpenFileLock = 37;
        const byte WriteLock = 1;
        // struct flock: the type is its first field, and zeros in the others mean the whole file.
        Span<byte> range = stackalloc byte[32];
        range.Clear();
        range[0] = WriteLock;
        return FileControl(file, SetOpenFileLock, ref MemoryMarshal.GetReference(range)) == 0;
    }

    [DllImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static extern int FileControl(SafeFileHandle file, int command, ref byte argument);

    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    public static extern int Open([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, int mode);

    [DllImport("libc", EntryPoint = "link", SetLastError = true)]
    public static extern int Link(
        [MarshalAs(UnmanagedType.LPUTF8Str)] string path,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string newPath
    );

    [DllImport("libc", EntryPoint = "write", SetLastError = true)]
    public static extern nint Write(int descriptor, in byte bytes, nint length);

    /// <summary>fcntl(2), for commands without an argument.</summary>
    [DllImport("libc", EntryPoint = "fcntl")]
    public static extern int Control(int descriptor, int command);

    /// <summary>fcntl(2), for commands whose argument is a number.</summary>
    [DllImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    public static extern int Control(SafeFileHandle file, int command, int argument);

    [DllImport("libc", EntryPoint = "setenv")]
    public static extern int SetVariable(
        [MarshalAs(UnmanagedType.LPUTF8Str)] string name,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string value,
        int overwrite
    );

    /// <summary>signal(2). The handler 0 restores the default action; 1 ignores the signal.</summary>
    [DllImport("libc", EntryPoint = "signal")]
    public static extern nint SetSignal(int signal, nint handler);

    [DllImport("libc", EntryPoint = "mlockall", SetLastError = true)]
    public static extern int LockMemory(int flags);

    [DllImport("libc", EntryPoint = "getrlimit")]
    public static extern int GetLimit(int resource, out ResourceLimit limit);

    [DllImport("libc", EntryPoint = "setrlimit")]
    public static extern int SetLimit(int resource, in ResourceLimit limit);

    [DllImport("libc", EntryPoint = "statx")]
    private static extern int FileFacts(
        SafeFileHandle file,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string path,
        int flags,
        uint mask,
        ref byte facts
    );

    /// <summary>
    /// The number of names that an open file or directory still has, and the numbers of its device. Null if the system
    /// does not report them.
    /// </summary>
    public static (uint Links, uint Major, uint Minor)? FactsOf(SafeFileHandle file)
    {
        Span<byte> facts = stackalloc byte[FileFactsBytes];
        if (FileFacts(file, "", OfDescriptor, WantLinks, ref MemoryMarshal.GetReference(facts)) != 0)
            return null;
        return (
            MemoryMarshal.Read<uint>(facts[LinksAt..]),
            MemoryMarshal.Read<uint>(facts[DeviceMajorAt..]),
            MemoryMarshal.Read<uint>(facts[DeviceMinorAt..])
        );
    }

    /// <summary>Whether a path leads to an open file: both have the same inode on the same device.</summary>
    public static bool IsSameFile(SafeFileHandle file, string path)
    {
        const uint WantInode = 0x100;
        const int InodeAt = 32;
        Span<byte> opened = stackalloc byte[FileFactsBytes];
        Span<byte> named = stackalloc byte[FileFactsBytes];
        return FileFacts(file, "", OfDescriptor, WantInode, ref MemoryMarshal.GetReference(opened)) == 0
            && PathFacts(CurrentDirectory, path, 0, WantInode, ref MemoryMarshal.GetReference(named)) == 0
            && Identity(opened) == Identity(named);

        static (ulong Inode, ulong Device) Identity(ReadOnlySpan<byte> facts) =>
            (MemoryMarshal.Read<ulong>(facts[InodeAt..]), MemoryMarshal.Read<ulong>(facts[DeviceMajorAt..]));
    }

    /// <summary>The user and group of a file; null with the error in errno.</summary>
    public static (uint User, uint Group)? OwnerOf(string path)
    {
        const uint WantOwner = 0x18;
        const int UserAt = 20,
            GroupAt = 24;
        Span<byte> facts = stackalloc byte[FileFactsBytes];
        return PathFacts(CurrentDirectory, path, 0, WantOwner, ref MemoryMarshal.GetReference(facts)) == 0
            ? (MemoryMarshal.Read<uint>(facts[UserAt..]), MemoryMarshal.Read<uint>(facts[GroupAt..]))
            : null;
    }

    [DllImport("libc", EntryPoint = "statx", SetLastError = true)]
    private static extern int PathFacts(
        int directory,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string path,
        int flags,
        uint mask,
        ref byte facts
    );

    /// <summary>The space of a path's file system; null with the error in errno. Only for 64-bit Linux.</summary>
    public static DiskSpace? SpaceOf(string path)
    {
        // struct statvfs has 14 words. These are the positions of f_frsize, f_blocks, f_bavail, f_files and f_favail.
        const int BlockBytesAt = 1;
        const int BlocksAt = 2;
        const int AvailableBlocksAt = 4;
        const int InodesAt = 5;
        const int AvailableInodesAt = 7;
        var facts = new ulong[14];
        while (FileSystemFacts(path, ref facts[0]) != 0)
        {
            if (Marshal.GetLastPInvokeError() != ErrorInterrupted)
                return null;
        }

        long Bytes(int at) => long.CreateSaturating((UInt128)facts[at] * facts[BlockBytesAt]);
        return new DiskSpace(Bytes(BlocksAt), Bytes(AvailableBlocksAt))
        {
            TotalInodes = long.CreateSaturating(facts[InodesAt]),
            FreeInodes = long.CreateSaturating(facts[AvailableInodesAt]),
        };
    }

    [DllImport("libc", EntryPoint = "statvfs", SetLastError = true)]
    private static extern int FileSystemFacts([MarshalAs(UnmanagedType.LPUTF8Str)] string path, ref ulong facts);

    [DllImport("libc", EntryPoint = "lchown", SetLastError = true)]
    public static extern int ChangeOwner([MarshalAs(UnmanagedType.LPUTF8Str)] string path, uint user, uint group);

    [DllImport("libc", EntryPoint = "fchown", SetLastError = true)]
    public static extern int ChangeOwner(SafeFileHandle file, uint user, uint group);

    [DllImport("libc", EntryPoint = "access", SetLastError = true)]
    public static extern int Access([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int rights);

    [DllImport("libc", EntryPoint = "renameat2", SetLastError = true)]
    public static extern int Rename(
        int directory,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string path,
        int newDirectory,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string newPath,
        uint flags
    );

    /// <summary>
    /// A system call without a function of its own. It has six arguments; calls with fewer use the first ones.
    /// </summary>
    [DllImport("libc", EntryPoint = "syscall")]
    public static extern nint SystemCall(
        nint number,
        nint first,
        nint second,
        nint third,
        nint fourth,
        nint fifth,
        nint sixth
    );

    /// <summary>struct rlimit.</summary>
    public readonly record struct ResourceLimit(nuint Soft, nuint Hard);
}
