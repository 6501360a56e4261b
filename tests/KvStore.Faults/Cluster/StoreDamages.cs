using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Faults;

/// <summary>
/// Damages the stores of one or two members, and waits until they are sound again. Nothing restarts a member that ends.
/// </summary>
internal sealed class StoreDamages(HistoryFile history)
{
    /// <summary>The scrub of each member comes round several times during a fault.</summary>
    public const string ScrubFlag = "--scrub-interval=5s";

    /// <summary>Most damages need a repair, so a run with this many must have had one.</summary>
    public const int DamagesPerRepairMax = 8;

    private const string RepairLine = "replaced the damaged store with that of a peer";

    private int _repaired;

    public int Damaged { get; private set; }

    /// <summary>A cleaning, a merge or the leader's snapshot may also remove a damaged file.</summary>
    public int Repaired => _repaired;

    public async Task InjectAsync(IReadOnlyList<Member> victims, Prng chance)
    {
        var waits = new List<Task>();
        foreach (var victim in victims)
        {
            // As an operator would, allow more repairs than a real disk gets.
            File.Delete($"{victim.Disk.DataDirectory}/member/snap/repairs");
            var repairs = RepairsOf(victim);
            var scrubs = await DamageAsync(victim, chance);
            waits.Add(UntilSoundAsync(victim, repairs, scrubs));
        }

        await Task.WhenAll(waits);
    }

    /// <summary>Returns the member's count of scrubs at the time of the damage.</summary>
    private async Task<long> DamageAsync(Member victim, Prng chance)
    {
        Damaged++;
        if (chance.Chance(1, 2))
        {
            var scrubs = 0L;
            await Waits.UntilAsync($"the metrics of {victim}", async () => (scrubs = await ScrubsOfAsync(victim)) >= 0);
            victim.Server.Freeze();
            history.Note($"  while {victim} runs: {victim.Disk.DamageStore(chance, removesFiles: false)}");
            victim.Server.Thaw();
            return scrubs;
        }

        await victim.Server.KillAsync();
        history.Note($"  while {victim} is down: {victim.Disk.DamageStore(chance, removesFiles: true)}");
        victim.Server.Start();
        return 0;
    }

    private async Task UntilSoundAsync(Member victim, int repairsBefore, long scrubsBefore)
    {
        // The first scrub to end may have passed the damaged block before the damage.
        await Waits.UntilAsync($"a sound store on {victim}", async () =>
        {
            victim.Server.MustRun();
            return RepairsOf(victim) > repairsBefore || await ScrubsOfAsync(victim) >= scrubsBefore + 2;
        });
        var repairs = RepairsOf(victim) - repairsBefore;
        Interlocked.Add(ref _repaired, repairs);
        history.Note($"  {victim} is sound after {repairs} repairs");
    }

    private static int RepairsOf(Member member) =>
        File.ReadLines(member.Server.LogPath).Count(static line => line.Contains(RepairLine, StringComparison.Ordinal));

    /// <summary>-1 while the member waits for a store, and so has no such metric.</summary>
    private static async Task<long> ScrubsOfAsync(Member member)
    {
        const string Name = "kvstore_store_scrubs_total ";
        var lines = (await member.Client.Library.Maintenance.MetricsAsync()).Split('\n');
        var sample = lines.SingleOrDefault(static line => line.StartsWith(Name, StringComparison.Ordinal));
        return sample is null ? -1 : long.Parse(sample[Name.Length..], CultureInfo.InvariantCulture);
    }
}
