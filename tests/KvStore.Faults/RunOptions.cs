using System.Globalization;

namespace KvStore.Faults;

/// <summary>The settings of a run.</summary>
/// <param name="Folder">Where the history and the servers' logs go.</param>
/// <param name="Seed">Chooses the faults and the calls. It cannot reproduce the machine's timing.</param>
/// <param name="Length">For how long the run injects faults.</param>
/// <param name="IsLong">
/// If true, the members' disks are images, and the run lasts until each kind of fault has occurred.
/// </param>
/// <param name="Kinds">The kinds of fault.</param>
/// <param name="Server">The program under test.</param>
/// <param name="ServerFlags">Further flags of each member.</param>
internal sealed record RunOptions(
    string Folder,
    ulong Seed,
    TimeSpan Length,
    bool IsLong,
    IReadOnlyList<FaultKind> Kinds,
    string Server,
    IReadOnlyList<string> ServerFlags
)
{
    public bool HasImages => IsLong;

    /// <summary>Reads the variables that docs/internals/testing/faults.md lists.</summary>
    public static RunOptions FromVariables(string folder, ulong seed)
    {
        var minutes = Variable("KVSTORE_FAULT_MINUTES");
        var isLong = minutes is not null;
        var kinds = Variable("KVSTORE_FAULT_KINDS")?.Split(',').Select(Enum.Parse<FaultKind>)
            ?? Enum.GetValues<FaultKind>();
        return new RunOptions(
            folder,
            seed,
            TimeSpan.FromMinutes(double.Parse(minutes ?? "0.5", CultureInfo.InvariantCulture)),
            isLong,
            [.. kinds.Where(kind => isLong || kind != FaultKind.PowerCut)],
            Variable("KVSTORE_FAULT_SERVER") ?? Testing.Checkout.Server,
            Variable("KVSTORE_FAULT_FLAGS")?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? []
        );
    }

    public static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;
}
