using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The contents of one directory: the durable state, and the state after each unflushed batch, oldest first. Outlives
/// the open store, as files outlive a process.
/// </summary>
internal sealed class SimulatedStoreFiles
{
    private readonly List<SortedBytes?> _unflushed = [];
    private SortedBytes? _durable;

    public SimulatedStoreFiles(SortedBytes? durable) => _durable = durable;

    public SortedBytes? Newest => _unflushed.Count == 0 ? _durable : _unflushed[^1];

    public SimulatedDamage? Damage { get; set; }

    /// <summary>The store that has this directory open, or null.</summary>
    public SimulatedStore? OpenedBy { get; set; }

    public void Append(SortedBytes? picture, int atRiskMax)
    {
        _unflushed.Add(picture);
        if (_unflushed.Count <= atRiskMax)
            return;
        _durable = _unflushed[0];
        _unflushed.RemoveAt(0);
    }

    public void MakeDurable()
    {
        _durable = Newest;
        _unflushed.Clear();
    }

    /// <summary>Keeps the durable state and a random prefix of the unflushed batches.</summary>
    public void Crash(Prng prng, bool losesAll)
    {
        var surviving = losesAll ? 0 : prng.Below(_unflushed.Count + 1);
        if (surviving > 0)
            _durable = _unflushed[surviving - 1];
        _unflushed.Clear();
        OpenedBy = null;
        // Values that never reached the disk leave no damaged block behind.
        using var values = new SimulatedScan(_durable, "R"u8, "S"u8);
        if (Damage is { IsOfValue: true } && !values.MoveNext())
            Damage = null;
    }
}
