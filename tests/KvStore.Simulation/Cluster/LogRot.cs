using KvStore.Platform;
using KvStore.Wal;

namespace KvStore.Simulation;

/// <summary>
/// Lets a start skip damage in its log, and checks that the next start could still open the log after each removal of
/// segments (WAL-9).
/// </summary>
internal sealed class LogRot(NodeRun run)
{
    /// <summary>The first half of a segment with fewer bytes may reach into its last records.</summary>
    private const int WrittenBytesMin = 400;

    private readonly HashSet<SimulatedProcess> _sawDamage = [];

    private SimulatedWorld World => run.World;

    /// <summary>
    /// Restarts a member whose store has flushed more than its log's mark says, with rot in the newest segment. The
    /// start moves the mark past the rot. Mostly the disk is so full that the member begins no new segment meanwhile.
    /// </summary>
    public void RotBehindStore()
    {
        var member = run.AnyMember();
        if (member is not { IsUp: true, Damage: null })
            return;
        // The orderly stop must not fail, or the rot could look like a torn write.
        member.Heal();
        member.RestartAround(() => FlushAndRot(member));
    }

    public void OnDamageFound(NodeMember member) => _sawDamage.Add(member.Process!);

    public void OnSegmentsRemoved(NodeMember member)
    {
        if (!_sawDamage.Contains(member.Process!))
            return;
        World.Sometimes("segments were removed after damage");
        MustOpen(member, member.Disk.CopyOfDurable(), "without its rot");
        if (!member.HasRotSinceStart)
            MustOpen(member, member.Disk.View(), "with its rot");
    }

    private void FlushAndRot(NodeMember member)
    {
        using (var store = member.Stores.Open(member.StorePath!))
            store.Flush();
        var folder = run.Options.WalDirectory;
        var newest = member.Disk.List(folder).Last(static name => name.EndsWith(".wal", StringComparison.Ordinal));
        var path = $"{folder}/{newest}";
        var written = member.Disk.ReadAll(path).AsSpan().LastIndexOfAnyExcept((byte)0);
        if (written < WrittenBytesMin || run.IsHealed)
            return;
        World.Sometimes("fault: rot behind the store");
        var isInHead = World.Chance.Chance(1, 4);
        member.RotBit(path, World.Chance.Below(isInHead ? 48 : written / 2));
        if (World.Chance.Chance(3, 4))
            member.FillDisk(TimeSpan.FromSeconds(3), freeBytes: run.Options.Wal.SegmentBytes * 3 / 2);
    }

    private void MustOpen(NodeMember member, SimulatedDisk disk, string how)
    {
        var options = run.Options.Wal with { SkipsOldDamage = true };
        try
        {
            WriteAheadLog.Read(disk, run.Options.WalDirectory, options, NoTrace.Instance, held: null, out _).Dispose();
        }
        catch (StorageException refused)
        {
            World.Fail($"WAL-9: member {member.Id} has removed what its log needs {how}: {refused.Message}");
        }
    }
}
