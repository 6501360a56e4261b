namespace KvStore.Benchmarks;

/// <summary>The turns of one kind of call. A row that has failed has only the turn that failed.</summary>
internal sealed record CallResult(string Name, IReadOnlyList<Turn> Turns)
{
    public bool HasFailed => Turns.Any(static turn => turn.Failure is not null);

    public bool HasFailedOn(Side side) => Turns.Any(turn => turn.Side == side && turn.Failure is not null);

    public PairedFigures CpuBeside(Side other) => new(Turns, static result => result.CpuMicros, other);

    public PairedFigures ElapsedBeside(Side other) => new(Turns, static result => result.Figure, other);
}
