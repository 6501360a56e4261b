using System.Globalization;

namespace KvStore.Benchmarks;

/// <summary>
/// The memory of the largest of some processes, in megabytes. Own memory is what the system cannot take back (RssAnon).
/// The resident set also counts the pages of the program and of mapped files. Linux keeps only the peak of the resident
/// set, so own memory is sampled.
/// </summary>
internal sealed class MemoryPeaks : IDisposable
{
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private readonly Func<IEnumerable<int>> _processes;
    private readonly Timer _sampler;
    private readonly Lock _lock = new();
    private double _ownPeak;

    public MemoryPeaks(Func<IEnumerable<int>> processes)
    {
        _processes = processes;
        _sampler = new Timer(_ => Sample(), null, SampleInterval, SampleInterval);
    }

    public double Own => Largest("RssAnon");

    public double ResidentPeak => Largest("VmHWM");

    public double OwnPeak
    {
        get
        {
            lock (_lock)
                return _ownPeak = Math.Max(_ownPeak, Own);
        }
    }

    /// <summary>Peaks count from now on.</summary>
    public void Forget()
    {
        lock (_lock)
            _ownPeak = 0;
        foreach (var process in _processes())
            File.WriteAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}/clear_refs"), "5");
    }

    public void Dispose() => _sampler.Dispose();

    private void Sample()
    {
        try
        {
            _ = OwnPeak;
        }
        catch (Exception gone) when (gone is IOException or InvalidOperationException)
        {
            // A member is starting or stopping.
        }
    }

    private double Largest(string field) =>
        _processes()
            .Max(process =>
            {
                var line = File.ReadLines(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}/status"))
                    .First(text => text.StartsWith(field, StringComparison.Ordinal));
                return double.Parse(
                        line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)[1],
                        CultureInfo.InvariantCulture
                    ) / 1024;
            });
}
