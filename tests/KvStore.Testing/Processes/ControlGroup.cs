using System.Globalization;

namespace KvStore.Testing;

/// <summary>A control group with a memory limit and without swap, as a container has. Needs root.</summary>
public sealed class ControlGroup : IDisposable
{
    private const string Root = "/sys/fs/cgroup";

    private static readonly bool _isFirstVersion = Directory.Exists(Root + "/memory");

    private readonly string _path = $"{Root}/{(_isFirstVersion ? "memory/" : "")}kvstore-test-{Guid.NewGuid():N}";

    public ControlGroup(long bytes)
    {
        Directory.CreateDirectory(_path);
        var limit = bytes.ToString(CultureInfo.InvariantCulture);
        File.WriteAllText(_path + (_isFirstVersion ? "/memory.limit_in_bytes" : "/memory.max"), limit);
        var swap = _path + (_isFirstVersion ? "/memory.memsw.limit_in_bytes" : "/memory.swap.max");
        if (File.Exists(swap))
            File.WriteAllText(swap, _isFirstVersion ? limit : "0");
    }

    /// <summary>The command with which a shell enters this group.</summary>
    public string Enter => $"echo $$ >{_path}/cgroup.procs";

    /// <summary>Returns a copy of the member that enters this control group before its program starts.</summary>
    public ServerProcess Hold(ServerProcess member) =>
        member.RunBy("/bin/sh").Behind("-c", $"{Enter} && exec \"$@\"", "sh", member.Program);

    /// <summary>Deletes the control group. All of its processes must have exited.</summary>
    public void Dispose() => Directory.Delete(_path);
}
