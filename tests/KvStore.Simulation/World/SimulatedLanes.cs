using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>Creates the lanes (message queues with one consumer thread each) of one simulated process.</summary>
public sealed class SimulatedLanes : ILaneFactory
{
    private readonly SimulatedProcess _process;
    private readonly List<ISimulatedLane> _lanes = [];

    public SimulatedLanes(SimulatedProcess process) => _process = process;

    public ILane<TMessage> Create<TMessage>(
        string name,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler,
        LaneRunPolicy policy
    )
    {
        var lane = new SimulatedLane<TMessage>(_process, name, capacity, batchMax, handler);
        _lanes.Add(lane);
        return lane;
    }

    public void Start()
    {
        foreach (var lane in _lanes)
            lane.Start();
    }

    public void After(TimeSpan delay, Action act) => _process.After(delay, act);

    /// <summary>
    /// Defers concurrent work until the caller waits for it, which is the latest time at which it could run.
    /// </summary>
    public Action Beside(string name, Action work)
    {
        var todo = new Lazy<bool>(() =>
        {
            work();
            return true;
        });
        return () => _ = todo.Value;
    }
}
