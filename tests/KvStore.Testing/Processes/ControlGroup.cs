using System.Globalization;

namespace KvStore.Testing;

/// <summary>A control group that limits memory or processor time, as a container's does. Needs root.</summary>
public sealed class ControlGroup : IDisposable
{
    private const string Root = "/sys/fs/cgroup";

    private static readonly bool _isFirstVersion = Directory.Exists(Root + "/memory");

    private readonly string _path;

    /// <summary>Makes a group with a memory limit and without swap.</summary>
    public ControlGroup(long bytes)
        : this("memory")
    {
        var limit = bytes.ToString(CultureInfo.InvariantCulture);
        File.WriteAllText(_path + (_isFirstVersion ? "/memory.limit_in_bytes" : "/memory.max"), limit);
        var swap = _path + (_isFirstVersion ? "/memory.memsw.limit_in_bytes" : "/memory.swap.max");
        if (File.Exists(swap))
            File.WriteAllText(swap, _isFirstVersion ? limit : "0");
    }

    private ControlGroup(string controller)
    {
        _path = Path.Combine(Root, _isFirstVersion ? controller : "", $"kvstore-test-{Guid.NewGuid():N}");
        Directory.CreateDirectory(_path);
    }

    /// <summary>The command with which a shell enters this group.</summary>
    public string Enter => $"echo $$ >{_path}/cgroup.procs";

    /// <summary>The number of periods in which the group has used up its quota of processor time.</summary>
    public long ThrottledPeriods
    {
        get
        {
            var rows = File.ReadLines(_path + "/cpu.stat").Select(static line => line.Split(' '));
            return long.Parse(rows.Single(static row => row[0] == "nr_throttled")[1], CultureInfo.InvariantCulture);
        }
    }

    public static ControlGroup WithProcessors(double processors)
    {
        var group = new ControlGroup("cpu");
        group.SetProcessors(processors);
        return group;
    }

    /// <summary>Changes the quota of a group that <see cref="WithProcessors"/> has made.</summary>
    public void SetProcessors(double processors)
    {
        const int DefaultPeriodMicros = 100_000;
        var quotaMicros = (processors * DefaultPeriodMicros).ToString("0", CultureInfo.InvariantCulture);
        File.WriteAllText(_path + (_isFirstVersion ? "/cpu.cfs_quota_us" : "/cpu.max"), quotaMicros);
    }

    /// <summary>Returns a copy of the member that enters this control group before its program starts.</summary>
    public ServerProcess Hold(ServerProcess member) =>
        member.RunBy("/bin/sh").Behind("-c", $"{Enter} && exec \"$@\"", "sh", member.Program);

    /// <summary>Deletes the control group. All of its processes must have exited.</summary>
    public void Dispose() => Directory.Delete(_path);
}
