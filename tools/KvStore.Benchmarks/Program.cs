using System.Globalization;
using KvStore.Benchmarks;

try
{
    (VolumeModel.OfMembers, var words) = VolumeModel.Parse(args);
    if (VolumeModel.OfMembers is not null && words is ["inner" or "index" or "syncs", ..] or [_, _, "client"])
        throw new ArgumentException("this benchmark starts no cluster, so it takes no volume");

    // build.sh says which server before the command.
    return words switch
    {
        ["inner", .. var rest] => InnerRun.Run(rest),
        ["index"] => new MvccFigures(Console.Out).Run(),
        ["syncs", .. var rest] => await SyncsRun.RunAsync(rest),
        [StuckWatchers.Command, var endpoint, var prefix, var count] => await StuckWatchers.HoldAsync(
            endpoint,
            prefix,
            int.Parse(count, CultureInfo.InvariantCulture)
        ),
        ["--server", var server, "breakdown", .. var rest] => await new BreakdownRun(
            BenchmarkOptions.ParseWithoutOther(["--server", server, .. rest])
        ).RunAsync(),
        ["--server", var server, "replicas", .. var rest] => await new ReplicaRun(
            BenchmarkOptions.ParseWithoutOther(["--server", server, .. rest])
        ).RunAsync(),
        ["--server", var server, "top", .. var rest] => await new TopRun(
            BenchmarkOptions.ParseWithoutOther(["--server", server, .. rest])
        ).RunAsync(),
        ["--server", var server, "archive", .. var parts] => await ArchiveBenchmark.RunAsync(server, parts),
        ["--server", var server, "client"] => await ClientRun.RunAsync(server),
        ["--server", var server, "limits", .. var rest] => await LimitsRun.RunAsync(server, rest),
        ["--server", var server, "kubernetes", .. var rest] => await new KubernetesComparison(
            KubernetesOptions.Parse(server, rest)
        ).RunAsync(),
        ["--server", var server, "overload", .. var rest] => await new OverloadComparison(
            OverloadOptions.Parse(server, rest)
        ).RunAsync(),
        ["--server", var server, "disk", .. var rest] => await CompareOnVolumesAsync(DiskOptions.Parse(server, rest)),
        ["breakdown", .. var rest] => await new BreakdownRun(BenchmarkOptions.ParseWithoutOther(rest)).RunAsync(),
        _ => await CompareAsync(BenchmarkOptions.Parse(words)),
    };
}
catch (Exception wrong) when (wrong is ArgumentException or InvalidOperationException or FileNotFoundException)
{
    await Console.Error.WriteLineAsync(wrong.Message);
    return 2;
}

static Task<int> CompareOnVolumesAsync(DiskOptions options)
{
    VolumeModel.OfMembers = options.Enlarged(VolumeModel.OfMembers ?? new VolumeModel());
    return new DiskComparison(options, VolumeModel.OfMembers).RunAsync();
}

static Task<int> CompareAsync(BenchmarkOptions options) =>
    options.Page == Page.Tails
        ? new TailsRun(options).RunAsync()
        : new Comparison(options).RunAsync(AllRows.Groups(options));
