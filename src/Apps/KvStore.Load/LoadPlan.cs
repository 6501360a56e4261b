using KvStore.Grpc.Client;

namespace KvStore.Load;

internal sealed record LoadPlan
{
    /// <summary>
    /// The connections, over which the clients are spread. Empty for a workload with its own connections.
    /// </summary>
    public IReadOnlyList<GrpcChannel> Channels { get; init; } = [];

    /// <summary>The number of clients. Each sends one call at a time.</summary>
    public required int Clients { get; init; }

    /// <summary>How long to run the load before measuring. Ignored if <see cref="Total"/> is set.</summary>
    public TimeSpan WarmUp { get; init; }

    /// <summary>How long to measure. Ignored if <see cref="Total"/> is set.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The run ends after this many calls of all clients together. Null: it ends after <see cref="Duration"/>.
    /// </summary>
    public long? Total { get; init; }

    /// <summary>Calls per second of all clients together. Null: as fast as possible.</summary>
    public double? RatePerSecond { get; init; }

    public Pace Pace { get; init; } = Pace.OwnTurns;

    /// <summary>
    /// True: at the end, wait for running calls and measure them, so that the server does not apply any after the run.
    /// False: cancel them.
    /// </summary>
    public bool FinishesCalls { get; init; }

    /// <summary>With <see cref="FinishesCalls"/>, how long to wait before the running calls are cancelled.</summary>
    public TimeSpan FinishTimeMax { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>The seed of the random numbers. The same seed sends the same requests.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>Called when measuring begins (true) and ends (false), on the thread of the run.</summary>
    public Action<bool>? OnMeasuring { get; init; }

    /// <summary>
    /// Called on any thread after each answered call, with the timestamp at which its latency starts.
    /// </summary>
    public Action<long>? OnAnswered { get; init; }

    /// <summary>The clock for starting and measuring calls.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    internal GrpcChannel ChannelOf(int client) => Channels[client % Channels.Count];
}

/// <summary>How the calls of a run with a rate are spread over its clients.</summary>
internal enum Pace
{
    /// <summary>
    /// Every client has its own schedule, with even intervals. The latency starts at the scheduled time, so that it
    /// includes the delay of calls that had to wait for a slow server (coordinated omission).
    /// </summary>
    OwnTurns,

    /// <summary>
    /// All clients share one schedule. The next free client sends the next call; if none is free, the call is skipped.
    /// The latency starts when the call is sent. etcdctl's checks work like this, and their limits depend on it.
    /// </summary>
    SharedTurns,
}
