using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>
/// One member's connection to the object store of the backup archive. It loses, delays and repeats requests, and loses
/// their answers.
/// </summary>
public sealed class FaultyArchiveStore(SimulatedWorld world, MemoryArchiveStore store) : IArchiveStore
{
    /// <summary>
    /// The longest delay of a request to the object store. The archive may delete an object sooner than this after
    /// merging it, so a late upload can recreate a deleted object.
    /// </summary>
    private static readonly TimeSpan _delayMax = TimeSpan.FromSeconds(20);

    /// <summary>The percentage of calls that get a fault.</summary>
    public int FaultPercent { get; set; }

    public bool IsDown { get; set; }

    public List<int> GroupSizes { get; } = [];

    public IReadOnlyList<byte[]?> ReadAll(List<string> names)
    {
        GroupSizes.Add(names.Count);
        return names.ConvertAll(Read);
    }

    public void DeleteAll(List<string> names)
    {
        GroupSizes.Add(names.Count);
        names.ForEach(Delete);
    }

    public bool TryCreate(string name, ReadOnlyMemory<byte> content)
    {
        var sent = content.ToArray();
        return Change("upload", name, () => store.TryCreate(name, sent));
    }

    public void Delete(string name) => Change("deletion", name, () =>
        {
            store.Delete(name);
            return true;
        });

    public byte[]? Read(string name) => Ask(() => store.Read(name));

    public IReadOnlyList<ListedObject> List(string folder, string after) => Ask(() => store.List(folder, after));

    public IReadOnlyList<string> ListFolders() => Ask(store.ListFolders);

    private bool IsFaulty => FaultPercent > 0 && world.Chance.Chance(FaultPercent, 100);

    /// <summary>Runs a delayed request and ignores its result, because the sender no longer waits.</summary>
    private static void RunIgnoringResult(Func<bool> change)
    {
        try
        {
            change();
        }
        catch (StorageException)
        {
            // The object store is full, and the sender no longer waits for the result.
        }
    }

    private T Ask<T>(Func<T> ask) =>
        IsDown || (IsFaulty && world.Chance.Chance(1, 8))
            ? throw new StorageException("the store does not answer")
            : ask();

    private bool Change(string what, string name, Func<bool> apply)
    {
        var sent = world.Now;
        return Deliver(what, () =>
        {
            world.Note(
                FormattableString.Invariant($"the archive's store gets the {what} of {name}, sent at {sent.Ticks / 10}")
            );
            return apply();
        });
    }

    private bool Deliver(string what, Func<bool> change)
    {
        if (IsDown)
            throw new StorageException("the store does not answer");
        if (!IsFaulty)
            return change();
        switch (world.Chance.Below(5))
        {
            case 0:
                world.Sometimes($"fault: {what} lost");
                break;
            case 1:
                world.Sometimes($"fault: answer to {what} lost");
                change();
                break;
            case 2:
                world.Sometimes($"fault: {what} delayed");
                world.After(world.Between(TimeSpan.Zero, world.Chance.Chance(1, 2) ? _delayMax : _delayMax / 20), () =>
                    RunIgnoringResult(change)
                );
                break;
            case 3:
                world.Sometimes($"fault: {what} repeated");
                change();
                return change();
            default:
                world.Sometimes($"fault: {what} repeated late");
                world.After(world.Between(TimeSpan.Zero, _delayMax), () => RunIgnoringResult(change));
                return change();
        }

        throw new StorageException("the store does not answer");
    }
}
