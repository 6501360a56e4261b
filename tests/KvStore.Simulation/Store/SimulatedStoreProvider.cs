using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The stores on one member's disk. They outlive the member's processes; <see cref="Crash"/> is the end of one process.
/// </summary>
public sealed class SimulatedStoreProvider : IOrderedStoreProvider
{
    private readonly Prng _prng;
    private readonly SortedDictionary<string, SimulatedStoreFiles> _directories = new(StringComparer.Ordinal);

    /// <param name="prng">Decides what survives a crash.</param>
    /// <param name="options">Limits and faults.</param>
    public SimulatedStoreProvider(Prng prng, SimulatedStoreOptions options)
    {
        _prng = prng;
        Options = options;
    }

    public SimulatedStoreOptions Options { get; }

    /// <summary>While this is true, damage fails no read. So checkers can read what a member has stored.</summary>
    public bool HidesDamage { get; set; }

    /// <summary>The number of further reads that fail, in whichever store, although nothing is damaged.</summary>
    public int PassingErrors { get; set; }

    public IOrderedStore Open(string directory)
    {
        Before(StoreCall.Open);
        if (!_directories.TryGetValue(directory, out var files))
            _directories[directory] = files = new SimulatedStoreFiles(null);
        RefuseIfOpen(directory, files);
        if (files.Damage is { Kind: DamageKind.Manifest } damage)
            throw Report(directory, damage.FailureIn(directory));
        var store = new SimulatedStore(this, files, directory) { BeforeScanStep = Options.BeforeScanStep };
        files.OpenedBy = store;
        return store;
    }

    public IOrderedStore? OpenForReading(string directory) =>
        _directories.ContainsKey(directory) ? Open(directory) : null;

    public void Destroy(string directory)
    {
        Before(StoreCall.Destroy);
        if (!_directories.TryGetValue(directory, out var files))
            return;
        RefuseIfOpen(directory, files);
        _directories.Remove(directory);
    }

    /// <summary>
    /// Ends every open store without closing it; each directory loses a suffix of the batches written after its last
    /// flush.
    /// </summary>
    public void Crash()
    {
        foreach (var files in _directories.Values)
        {
            files.OpenedBy?.End();
            files.Crash(_prng, Options.LosesAllAtRisk);
        }
    }

    /// <summary>Copies all stores. All of the copy is durable.</summary>
    public SimulatedStoreProvider Copy()
    {
        var copy = new SimulatedStoreProvider(_prng.Fork(), new SimulatedStoreOptions());
        foreach (var (directory, files) in _directories)
            copy.AddCheckpoint(directory, files.Newest);
        return copy;
    }

    public long BytesOf(string directory) => SortedBytes.BytesOf(_directories.GetValueOrDefault(directory)?.Newest);

    public bool Has(string directory) => _directories.ContainsKey(directory);

    /// <summary>Looks for a record, past all faults.</summary>
    public bool Contains(string directory, ReadOnlySpan<byte> key) =>
        SortedBytes.Find(_directories.GetValueOrDefault(directory)?.Newest, key) is not null;

    /// <summary>Adds a store that no catalog lists, with one record.</summary>
    public void AddLeftover(string directory, ReadOnlySpan<byte> key) =>
        AddCheckpoint(directory, SortedBytes.Put(null, key.ToArray(), []));

    public SimulatedDamage? DamageOf(string directory) => _directories.GetValueOrDefault(directory)?.Damage;

    public void Damage(string directory, SimulatedDamage damage) => _directories[directory].Damage = damage;

    /// <summary>Damages the block of any key, most often a value's. False if the store is empty or damaged.</summary>
    public bool TryDamage(string directory, DamageKind kind, Prng chance)
    {
        if (_directories.GetValueOrDefault(directory) is not { Damage: null } files)
            return false;
        var keys = new List<byte[]>();
        var onlyValues = chance.Chance(2, 3);
        using var scan = new SimulatedScan(files.Newest, onlyValues ? "R"u8 : [], onlyValues ? "S"u8 : []);
        while (scan.MoveNext())
            keys.Add(scan.Key.ToArray());
        if (keys.Count > 0)
            files.Damage = new SimulatedDamage(kind, keys[chance.Below(keys.Count)]);
        return keys.Count > 0;
    }

    /// <summary>Ends all damage, as if sound copies of the files were put back.</summary>
    public void Mend()
    {
        foreach (var files in _directories.Values)
            files.Damage = null;
    }

    internal StorageException? TakePassingError()
    {
        if (PassingErrors == 0)
            return null;
        PassingErrors--;
        return new StorageException(StorageFailure.Io, "an error that passes");
    }

    internal StorageException Report(string directory, StorageException failure)
    {
        Options.ReadFailed?.Invoke(directory, failure);
        return failure;
    }

    internal void Before(StoreCall call) => Options.BeforeCall?.Invoke(call);

    internal void AddCheckpoint(string directory, SortedBytes? picture, SimulatedDamage? damage = null)
    {
        if (!_directories.TryAdd(directory, new SimulatedStoreFiles(picture) { Damage = damage }))
            throw new StorageException(
                StorageFailure.Io,
                $"{directory}: a checkpoint goes into a directory that does not exist yet"
            );
    }

    private static void RefuseIfOpen(string directory, SimulatedStoreFiles files)
    {
        if (files.OpenedBy is not null)
            throw new StorageException(StorageFailure.Locked, $"{directory}: the store is open already");
    }
}
