using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>A load scenario from <see cref="ConditionDraw"/>: a fresh cluster whose setting changes halfway.</summary>
internal sealed record DrawnCondition(int Members, long BudgetMebibytes, Setting Before, Setting After)
{
    /// <summary>In this time, a backlog that grows outlasts the request timeout of 7 s.</summary>
    private static readonly TimeSpan _half = TimeSpan.FromSeconds(12);

    public async Task<GroupResult[]> RunAsync(string program)
    {
        await using var links = new PeerLinks(Before.Impair);
        using var quotas = new ProcessorQuotas(Before.Processors);
        using var syncs = await SyncDelays.CreateAsync();
        using var cluster = await MeasuredCluster.StartAsync(
            program,
            Members,
            BudgetMebibytes << 20,
            links: links,
            confine: member => syncs.Wrap(quotas.Confine(member))
        );

        syncs.Change(Before.SyncMillis);
        List<Task<GroupResult>> runs = [CallerGroup.Quiet.RunAsync(cluster, 2 * _half)];
        foreach (var writers in Before.Writers)
            runs.Add(writers.RunAsync(cluster, After.Writers.Contains(writers) ? 2 * _half : _half));
        await Task.Delay(_half);

        links.Change(After.Impair);
        quotas.Change(After.Processors);
        syncs.Change(After.SyncMillis);
        foreach (var writers in After.Writers.Except(Before.Writers))
            runs.Add(writers.RunAsync(cluster, _half));
        return await Task.WhenAll(runs);
    }

    public override string ToString() =>
        $"{Members} members with {BudgetMebibytes} MiB\nfirst: {Before}\nthen: {After}";
}

/// <summary>The machines and the clients in one half of a <see cref="DrawnCondition"/>.</summary>
internal sealed record Setting(int RoundTripMillis, int LinkBytesPerSecond, int SyncMillis, double Processors)
{
    public Writers[] Writers { get; init; } = [];

    public void Impair(FaultyLink link)
    {
        link.Delay = TimeSpan.FromMilliseconds(RoundTripMillis) / 2;
        link.Set(LinkFault.Delays);
        link.Limit(LinkBytesPerSecond);
    }

    public override string ToString() =>
        $"round trips of {RoundTripMillis} ms, links of {LinkBytesPerSecond / 1_000_000} MB/s, "
        + $"syncs of {SyncMillis} ms, {Processors} processors"
        + string.Concat(Writers.Select(static writers => $"\n  {writers}"));
}

/// <summary>Clients that put values at a fixed rate, unless all their callers wait for answers.</summary>
internal sealed record Writers
{
    public required int ValueBytes { get; init; }

    public required double PerSecond { get; init; }

    public required int Callers { get; init; }

    public required int Connections { get; init; }

    public required Route Through { get; init; }

    public required int TimeoutSeconds { get; init; }

    public Task<GroupResult> RunAsync(MeasuredCluster cluster, TimeSpan duration)
    {
        var options = new CallOptions { Timeout = TimeSpan.FromSeconds(TimeoutSeconds) };
        var puts = CallerGroup.Puts(Callers, ValueBytes, options);
        var group = puts with { PerSecond = PerSecond, Connections = Connections, Through = Through };
        return group.RunAsync(cluster, duration);
    }
}
