using System.Globalization;
using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>A store that takes long to write, with much more on disk than in memory.</summary>
internal static class LargeStoreRows
{
    private static readonly DiskSize Wanted = new(
        Gigabytes: 50,
        EtcdGigabytes: 2,
        MemoryBytes: 2L << 30,
        Rest: TimeSpan.FromMinutes(2)
    );

    /// <summary>As large as the objects of a control plane become.</summary>
    private const int DiskValueBytes = 10 * 1024;

    /// <summary>Left free on the disk.</summary>
    private const long DiskReservedBytes = 8L << 30;

    /// <summary>Bytes of disk for a byte of values: logs and tables that are being merged.</summary>
    private const double DiskPerValue = 1.3;

    /// <summary>Reads a second, and those who make them: far below what saturates either side.</summary>
    private const double Reads = 500;

    private const int Readers = 50;

    /// <summary>Much more on disk than in memory.</summary>
    public static RowGroup OnDisk(BenchmarkOptions options)
    {
        var gigabytes = options.DiskGigabytes
            ?? Math.Min(
                Wanted.Gigabytes,
                Math.Max(1, Math.Floor((FreeBytes() - DiskReservedBytes) / DiskPerValue / 1e9))
            );
        var why = options.DiskGigabytes is null
            ? string.Create(CultureInfo.InvariantCulture, $", since {FreeBytes() / 1e9:f0} GB of disk are free")
            : "";
        return OnDisk(
            Wanted with
            {
                Gigabytes = gigabytes,
                EtcdGigabytes = Math.Min(Wanted.EtcdGigabytes, gigabytes),
            },
            gigabytes < Wanted.Gigabytes ? why : null
        );
    }

    private static RowGroup OnDisk(DiskSize size, string? whySmaller)
    {
        var scaled = whySmaller is null
            ? ""
            : string.Create(CultureInfo.InvariantCulture, $"; scaled down from {Wanted.Gigabytes} GB{whySmaller}");
        return new RowGroup(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{size.Gigabytes:0.##} GB on disk with {size.MemoryBytes / (double)(1L << 30):0.##} GB of memory"
            ),
            Members: 1,
            ClusterLifetime.Round,
            [.. RowsOnDisk(size, scaled)]
        )
        {
            Method = "One member without TLS. The same server does all rows.",
            MemoryBytes = size.MemoryBytes,
            PrepareAsync = _ =>
                FreeBytes() >= (size.Gigabytes * DiskPerValue * 1e9) + DiskReservedBytes
                    ? Task.CompletedTask
                    : throw new InvalidOperationException(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"{FreeBytes() / 1e9:f0} GB of disk are free, too few for {size.Gigabytes:0.##} GB of values"
                        )
                    ),
        };
    }

    private static IEnumerable<Row> RowsOnDisk(DiskSize size, string scaled)
    {
        double GigabytesOf(RowRun run) => run.Cluster.Program.IsEtcd ? size.EtcdGigabytes : size.Gigabytes;
        KeySpace KeysOf(RowRun run) =>
            new()
            {
                Prefix = "disk/",
                Count = (long)(GigabytesOf(run) * 1e9 / DiskValueBytes),
                ValueBytes = DiskValueBytes,
            };
        var etcdSize = string.Create(CultureInfo.InvariantCulture, $"etcd: {size.EtcdGigabytes:0.##} GB");
        var allowed = Target.AtMost(Aspect.Peak, size.MemoryBytes >> 20);

        async Task<Measurement> LoadAsync(RowRun run)
        {
            var took = await run.Cluster.FillInBatchesAsync(KeysOf(run));
            return new Measurement { Figure = GigabytesOf(run) * 1000 / took.TotalSeconds }.WithPeaksOf(run.Cluster);
        }

        Task<Measurement> DiskAsync(RowRun run) =>
            Task.FromResult(new Measurement { Figure = run.Cluster.DiskBytes() / (GigabytesOf(run) * 1e9) });

        async Task<Measurement> ReadAsync(RowRun run)
        {
            await Task.Delay(size.Rest);
            RangeWorkload Workload() => new(KeysOf(run), ClusterLoad.Options, isSerializable: false);
            return await ClusterLoad.LatencyAsync(run, _ => Workload(), 99, Readers, connections: 10, Reads);
        }

        yield return new Row("loading values of 10 KB", Unit.MegabytesPerSecond, LoadAsync)
        {
            Targets = [allowed],
            Note = $"{etcdSize}; its resident set counts the pages of its file, which the system may take back{scaled}",
        };
        yield return new Row("bytes of files for a byte of values", Unit.Times, DiskAsync)
        {
            Note = "the values are random; KvStore needs less for values that compress, and etcd does not",
        };
        var start = LargeRows.Start("start until it answers, nothing cached by the system", isCold: true);
        yield return start with
        {
            Targets = [allowed],
            Note = etcdSize,
        };
        yield return new Row("range of one key after that: 99th percentile", Unit.Milliseconds, ReadAsync)
        {
            Targets = [Target.AtMost(Aspect.Figure, 10), allowed],
            Note =
                $"{etcdSize}; 500 a second, keys at random, after {size.Rest.TotalSeconds:0} idle seconds; "
                + "the system's cache of files is not limited",
        };
    }

    private static long FreeBytes() => new DriveInfo(Path.GetTempPath()).AvailableFreeSpace;

    /// <param name="Gigabytes">Of values.</param>
    /// <param name="EtcdGigabytes">
    /// The same for etcd, which reads its whole log of these transactions into memory when it starts.
    /// </param>
    /// <param name="MemoryBytes">The memory limit of a server.</param>
    /// <param name="Rest">
    /// The pause before reading. After gigabytes of writes, a disk delays some reads for a while, which is not typical
    /// of a store in use.
    /// </param>
    private sealed record DiskSize(double Gigabytes, double EtcdGigabytes, long MemoryBytes, TimeSpan Rest);
}
