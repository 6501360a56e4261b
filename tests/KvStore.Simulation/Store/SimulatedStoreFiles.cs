using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The contents of one directory: the durable state, and the state after each unflushed batch, oldest first. Outlives
/// the open store, as files outlive a process.
/// </summary>
internal sealed class SimulatedStoreFiles
{
    private readonly List<SortedBytes?> _atRisk = [];
    private SortedBytes? _durable;

    public SimulatedStoreFiles(SortedBytes? durable) => _durable = durable;

    public SortedBytes? Newest => _atRisk.Count == 0 ? _durable : _atRisk[^1];

    /// <summary>The store that has this directory open, or null.</summary>
    public SimulatedStore? OpenedBy { get; set; }

    public void Append(SortedBytes? picture, int atRiskMax)
    {
        _atRisk.Add(picture);
        if (_atRisk.Count <= atRiskMax)
            return;
        _durable = _atRisk[0];
        _atRisk.RemoveAt(0);
    }

    public void MakeDurable()
    {
        _durable = Newest;
        _atRisk.Clear();
    }

    /// <summary>Keeps the durable state and a random prefix of the unflushed batches.</summary>
    public void Crash(Prng prng, bool losesAll)
    {
        var surviving = losesAll ? 0 : prng.Below(_atRisk.Count + 1);
        if (surviving > 0)
            _durable = _atRisk[surviving - 1];
        _atRisk.Clear();
        OpenedBy = null;
    }
}
