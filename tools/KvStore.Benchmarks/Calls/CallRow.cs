using KvStore.Grpc.Client;

namespace KvStore.Benchmarks;

/// <summary>One kind of call.</summary>
/// <param name="Name">The first cell of the row.</param>
/// <param name="PrepareAsync">Makes what one turn needs, unmeasured, and returns the work that is measured.</param>
internal sealed record CallRow(string Name, Func<CallTurn, Task<MeasuredWork>> PrepareAsync)
{
    public Payer Payer { get; init; } = Payer.Members;

    /// <summary>True if the work writes, although the store keeps its revision.</summary>
    public bool WritesWithoutRevision { get; init; }

    /// <summary>A row that needs only the keys that every store has.</summary>
    public static CallRow Of(string name, Func<CallTurn, Task<long>> work) =>
        new(name, turn => Task.FromResult<MeasuredWork>(() => work(turn)));

    /// <summary>A row whose operation is one call, which checks its answer.</summary>
    public static CallRow Repeated(string name, int calls, int clients, Func<CallTurn, GrpcChannel, Task> call) =>
        Of(name, turn => turn.RepeatAsync(turn.Options.Repeats(calls), clients, (channel, _) => call(turn, channel)));

    public CallRow ThroughProxy() => this with { Name = $"proxy: {Name}", Payer = Payer.Proxy };
}

/// <summary>Returns the number of its operations. Throws if a call fails, or if an answer is wrong.</summary>
internal delegate Task<long> MeasuredWork();

/// <summary>Whose processor time a row shows.</summary>
internal enum Payer
{
    Members,

    /// <summary>The row's calls go through the gRPC proxy.</summary>
    Proxy,

    /// <summary>kvctl or etcdctl.</summary>
    CommandLine,
}
