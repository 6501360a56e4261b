using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

public sealed record UserAccount(string Name, FileOwner Ids, string Home)
{
    /// <summary>
    /// Null if there is no such user. Not thread-safe, because the C library returns a static buffer.
    /// </summary>
    public static UserAccount? Find(string name)
    {
        var found = FindUser(name);
        if (found == 0)
            return null;
        // struct passwd: the name, the password, two IDs of four bytes, the full name, the home directory.
        var ids = 2 * nint.Size;
        var home = Marshal.PtrToStringUTF8(Marshal.ReadIntPtr(found, ids + 8 + nint.Size)) ?? "/";
        return new UserAccount(
            name,
            new FileOwner((uint)Marshal.ReadInt32(found, ids), (uint)Marshal.ReadInt32(found, ids + 4)),
            home
        );
    }

    /// <summary>
    /// Switches the whole process to this user and its groups, permanently. False if that is not permitted.
    /// </summary>
    public bool TryBecome() =>
        OwnUser() == Ids.User
        || (SetGroups(Name, Ids.Group) == 0 && SetGroup(Ids.Group) == 0 && SetUser(Ids.User) == 0);

    [DllImport("libc", EntryPoint = "getpwnam")]
    private static extern nint FindUser([MarshalAs(UnmanagedType.LPUTF8Str)] string name);

    [DllImport("libc", EntryPoint = "initgroups")]
    private static extern int SetGroups([MarshalAs(UnmanagedType.LPUTF8Str)] string name, uint group);

    [DllImport("libc", EntryPoint = "setgid")]
    private static extern int SetGroup(uint group);

    [DllImport("libc", EntryPoint = "setuid")]
    private static extern int SetUser(uint user);

    [DllImport("libc", EntryPoint = "geteuid")]
    private static extern uint OwnUser();
}
