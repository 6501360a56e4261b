using System.Globalization;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Measures how much of the machine's CPU time other programs leave to this test and its server.</summary>
internal sealed class MachineShare(int server)
{
    private readonly (double All, double Left) _atStart = Seconds(server);

    /// <summary>The share since this meter was made. It is 1 on a quiet machine.</summary>
    public double Left
    {
        get
        {
            var (all, left) = Seconds(server);
            return all > _atStart.All ? Math.Clamp((left - _atStart.Left) / (all - _atStart.All), 0, 1) : 1;
        }
    }

    private static (double All, double Left) Seconds(int server)
    {
        // The line has user, nice, system, idle, iowait, irq, softirq and steal, in hundredths of a second.
        var fields = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..9];
        var seconds = Array.ConvertAll(fields, static field => long.Parse(field, CultureInfo.InvariantCulture) / 100.0);
        var unused = seconds[3] + seconds[4];
        var own = ProcessFigures.Of(server).Processor + Environment.CpuUsage.TotalTime;
        return (seconds.Sum(), unused + own.TotalSeconds);
    }
}
